package table_test

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/barrage-im/barrage/predictor/series"
	"github.com/barrage-im/barrage/predictor/study/table"
)

var start = time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)

const hours = 200

func load(i int) float64 { return 1000.5 + float64(i%24*10) }

// lines writes the same load in one of many formats.
func lines(header string, row func(t time.Time, v float64) string) string {
	var b strings.Builder
	b.WriteString(header)
	for i := range hours {
		b.WriteString(row(start.Add(time.Duration(i)*time.Hour), load(i)) + "\n")
	}
	return b.String()
}

// written writes rows with a time in this layout, a separator and a value.
func written(layout, separator string) func(time.Time, float64) string {
	return func(t time.Time, v float64) string { return fmt.Sprintf("%s%s%.1f", t.Format(layout), separator, v) }
}

func inUTF16(text string) string {
	var b bytes.Buffer
	b.WriteString("\xFF\xFE")
	for _, unit := range utf16.Encode([]rune(text)) {
		b.Write([]byte{byte(unit), byte(unit >> 8)})
	}
	return b.String()
}

const plain = "2006-01-02 15:04:05"

func TestOrdinaryExportsGiveTheSameLoad(t *testing.T) {
	german := func(layout string) func(time.Time, float64) string {
		return func(t time.Time, v float64) string {
			return t.Format(layout) + ";" + strings.Replace(fmt.Sprintf("%.1f", v), ".", ",", 1)
		}
	}
	number := func(per int64, separator string) func(time.Time, float64) string {
		return func(t time.Time, v float64) string { return fmt.Sprintf("%d%s%.1f", t.Unix()*per, separator, v) }
	}
	for name, c := range map[string]struct{ text, note string }{
		"plain":                  {lines("time,value\n", written(plain, ",")), ""},
		"RFC 3339, no header":    {lines("", written(time.RFC3339, ",")), ""},
		"seconds":                {lines("t,v\n", number(1, ",")), ""},
		"milliseconds":           {lines("\"Time\",\"connections\"\n", number(1000, ",")), "times are milliseconds since 1970"},
		"nanoseconds":            {lines("", number(1e9, ",")), "times are nanoseconds since 1970"},
		"a line for Excel":       {lines("sep=,\n\"Time\",\"connections\"\n", written(plain, ",")), ""},
		"a line for Excel, ;":    {lines("sep=;\r\nTime;connections\r\n", written(plain, ";")), "columns are separated by semicolons"},
		"semicolons":             {lines("Time;connections\n", written("2006-01-02T15:04:05.000Z", ";")), "columns are separated by semicolons"},
		"tabs":                   {lines("time\tvalue\n", written(plain, "\t")), "columns are separated by tabs"},
		"spaces":                 {lines("", written(plain, "  ")), "columns are separated by spaces"},
		"a database's client":    {"        time         | value\n---------------------+--------\n" + lines("", written(" "+plain, " | ")) + "(200 rows)\n", `columns are separated by bars; line 203 is ignored: "(200 rows)"`},
		"pandas, with its index": {strings.Replace(lines(",time,value\n", written("7,"+plain+"+00:00", ",")), "7,", "0,", 1), ""},
		"a short zone":           {lines("t,v\n", written(plain+"+00", ",")), ""},
		"UTC written":            {lines("t,v\n", written(plain+" UTC", ",")), ""},
		"another zone": {lines("t,v\n", func(t time.Time, v float64) string {
			return fmt.Sprintf("%s,%g", t.In(time.FixedZone("", 19800)).Format(time.RFC3339), v)
		}), ""},
		"Excel, German":   {"\xDCbersicht;Wert\r\n" + lines("", german("02.01.2006 15:04")), "columns are separated by semicolons; numbers have a decimal comma"},
		"Excel, French":   {lines("Date;Valeur\n", german("02/01/2006 15:04")), "dates are day first; columns are separated by semicolons; numbers have a decimal comma"},
		"Excel, American": {lines("Date,Value\n", written("1/2/2006 3:04 PM", ",")), "dates are month first"},
		"Excel, its days": {lines("Date,Value\n", func(t time.Time, v float64) string {
			return fmt.Sprintf("%.9f,%g", t.Sub(time.Date(1899, 12, 30, 0, 0, 0, 0, time.UTC)).Hours()/24, v)
		}), "times are days as spreadsheets count them"},
		"Excel, Unicode text":  {inUTF16(lines("time\tvalue\n", written("2006-01-02 15:04", "\t"))), "saved as UTF-16 (little endian); columns are separated by tabs"},
		"Excel, CSV UTF-8":     {"\xEF\xBB\xBF" + lines("", written(plain, ",")), ""},
		"Excel, empty rows":    {lines("time,value\r\n", written("2006-01-02 15:04", ",")) + ",\r\n,\r\n", ""},
		"date and time apart":  {lines("Date,Time,Load\n", written("2006-01-02,15:04", ",")), ""},
		"a title, and a total": {"Connections of all edges\n\n" + lines("time,value\n", written(plain, ",")) + "Total,219000\n", `line 204 is ignored: "Total 219000"`},
		"slashes":              {lines("time,value\n", written("2006/01/02 15:04:05", ",")), ""},
		"compact":              {lines("time,value\n", written("20060102150405", ",")), ""},
		"Chinese":              {lines("时间,连接数\n", written("2006年1月2日 15:04", ",")), ""},
		"as date prints it":    {lines("", written(time.UnixDate, ",")), ""},
		"of a log":             {lines("", written("02 Jan 2006 15:04:05", "|")), "columns are separated by bars"},
		"of a mail":            {lines("t;v\n", written(time.RFC1123Z, ";")), "columns are separated by semicolons"},
		"the value first":      {lines("value,time\n", func(t time.Time, v float64) string { return fmt.Sprintf("%.1f,%d", v, t.Unix()) }), `the load is in "value", before the times`},
		"several columns":      {lines("time,edges,cores\n", func(t time.Time, v float64) string { return fmt.Sprintf("%s,%g,3", t.Format(plain), v) }), `the load is in "edges", not in "cores"`},
		"thousands": {lines("t,v\n", func(t time.Time, v float64) string {
			return fmt.Sprintf("%s,\"%d,%05.1f\"", t.Format(plain), int(v)/1000, math.Mod(v, 1000))
		}), ""},
		"thousands, Swiss": {lines("t;v\n", func(t time.Time, v float64) string {
			return fmt.Sprintf("%s;%d'%05.1f", t.Format(plain), int(v)/1000, math.Mod(v, 1000))
		}), "columns are separated by semicolons"},
		"Prometheus": {`{"status":"success","data":{"resultType":"matrix","result":[{"metric":{"job":"edge"},"values":[` + strings.ReplaceAll(strings.TrimSpace(lines("", func(t time.Time, v float64) string { return fmt.Sprintf(`[%d.123,"%g"]`, t.Unix(), v) })), "\n", ",") + `]}]}}`, "read from JSON"},
		"a cloud": {`{"Label":"Connections","Datapoints":[` + strings.ReplaceAll(strings.TrimSpace(lines("", func(t time.Time, v float64) string {
			return fmt.Sprintf(`{"Timestamp":"%s","Sum":%g,"Unit":"Count"}`, t.Format(time.RFC3339), v)
		})), "\n", ",") + `]}`, `read from JSON; the load is in "Sum", before the times`},
		"Influx": {"#datatype,string,long,dateTime:RFC3339,dateTime:RFC3339,dateTime:RFC3339,double,string\n,result,table,_start,_stop,_time,_value,_field\n" + lines("", func(t time.Time, v float64) string {
			return fmt.Sprintf(",,0,2026-03-01T00:00:00Z,2026-04-01T00:00:00Z,%s,%g,conn", t.Format(time.RFC3339), v)
		}), `the load is in "_value", not in "table"`},
	} {
		s, repairs, how, err := table.Read(strings.NewReader(c.text), table.Options{})
		notes := how.Format
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if !s.Start.Truncate(time.Second).Equal(start) || s.Step != time.Hour || len(s.Values) != hours || repairs.Any() {
			t.Errorf("%s: %d samples from %v every %v, %v", name, len(s.Values), s.Start, s.Step, repairs)
			continue
		}
		for i, v := range s.Values {
			if math.Abs(v-load(i)) > 1e-9 {
				t.Errorf("%s: sample %d is %v, want %v", name, i, v, load(i))
				break
			}
		}
		if notes != c.note {
			t.Errorf("%s: notes are %q, want %q", name, notes, c.note)
		}
	}
}

func TestSamplesComeALittleLate(t *testing.T) {
	var b strings.Builder
	b.WriteString("time,value\n")
	for i := range 3000 {
		late := time.Duration(i*7919%400) * time.Millisecond
		fmt.Fprintf(&b, "%s,%d\n", start.Add(time.Duration(i)*5*time.Minute+late).Format("2006-01-02T15:04:05.000Z"), i)
	}
	s, repairs, _, err := table.Read(strings.NewReader(b.String()), table.Options{})
	if err != nil || s.Step != 5*time.Minute || !s.Start.Equal(start) || len(s.Values) != 3000 || repairs.Any() {
		t.Errorf("%d samples from %v every %v, %v, %v", len(s.Values), s.Start, s.Step, repairs, err)
	}
}

func TestMissingValuesAreNoHeader(t *testing.T) {
	for _, word := range []string{"", "n/a", "null", "NaN", "-", "#N/A", "None", "#DIV/0!"} {
		s, r, _, err := table.Read(strings.NewReader("2026-03-02 00:00,"+word+"\n2026-03-02 01:00,2\n2026-03-02 02:00,3\n"), table.Options{})
		if err != nil || len(s.Values) != 3 || r != (series.Repairs{Missing: 1, NotFinite: 1}) {
			t.Errorf("%q: %v, %+v, %v", word, s.Values, r, err)
		}
	}
}

func TestAmbiguousInputNeedsChoice(t *testing.T) {
	const sameDay = "t,v\n03/04/2026 10:00,1\n03/04/2026 11:00,2\n03/04/2026 12:00,3\n"
	const grouped = "t;v\n2026-03-04;1.234\n2026-03-05;2.345\n2026-03-06;3.456\n"
	for _, c := range []struct {
		text     string
		options  table.Options
		wantText string // part of the error; empty: no error
		first    float64
		start    string
	}{
		{sameDay, table.Options{}, `line 2: "03/04/2026 10:00" may be 3 April or 4 March: use --dates day-first or --dates month-first`, 0, ""},
		{sameDay, table.Options{Dates: "day-first"}, "", 1, "2026-04-03T10:00:00Z"},
		{sameDay, table.Options{Dates: "month-first"}, "", 1, "2026-03-04T10:00:00Z"},
		{grouped, table.Options{}, `line 2: "1.234" may be 1.234 or 1234: use --decimal point or --decimal comma`, 0, ""},
		{grouped, table.Options{Decimal: "comma"}, "", 1234, "2026-03-04T00:00:00Z"},
		{grouped, table.Options{Decimal: "point"}, "", 1.234, "2026-03-04T00:00:00Z"},
		{"t,a,b\n2026-03-04,1,10\n2026-03-05,2,20\n", table.Options{Value: "b"}, "", 10, "2026-03-04T00:00:00Z"},
		{"t,a,b\n2026-03-04,1,10\n2026-03-05,2,20\n", table.Options{Value: "3"}, "", 10, "2026-03-04T00:00:00Z"},
		{"t,a\n2026-03-04,1\n2026-03-05,2\n", table.Options{Value: "load"}, `value_column "load": there is no such column`, 0, ""},
	} {
		s, _, _, err := table.Read(strings.NewReader(c.text), c.options)
		switch {
		case c.wantText != "":
			if err == nil || !strings.Contains(err.Error(), c.wantText) {
				t.Errorf("%q %+v: %v, want %s", c.text, c.options, err, c.wantText)
			}
		case err != nil || s.Values[0] != c.first || s.Start.Format(time.RFC3339) != c.start:
			t.Errorf("%q %+v: %+v, %v", c.text, c.options, s, err)
		}
	}
}

func TestTablesThatCannotBeReadSayWhy(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"nothing":           {"", "the table is empty"},
		"a header alone":    {"timestamp,value\n", "no column has times"},
		"one sample":        {"1772625600,1\n", "1 samples"},
		"one time":          {"1772625600,1\n1772625600,2\n", "at least two different times are needed"},
		"no number":         {"t,v\n1772625600,1\n1772625660,many\n1772625720,2\n", `line 3: value "many": write a number`},
		"no time":           {"t,v\n1772625600,1\nyesterday,1\n1772625720,1\n1772625780,1\n1772625840,1\n", `line 3: "yesterday" cannot be read as a time`},
		"one column":        {"5\n6\n", "there is only one column"},
		"a workbook":        {"PK\x03\x04......", "save the sheet as CSV"},
		"a quote":           {"t,v\n\"1,2\n" + strings.Repeat("1772625600,1\n", 30), "line 2: a quote"},
		"two series":        {`{"data":{"result":[{"values":[[1772625600,"1"],[1772625660,"2"]]},{"values":[[1772625600,"1"],[1772625660,"2"]]}]}}`, "2 series"},
		"series in a stack": {"series,time,value\n" + strings.Repeat("a,2026-03-04,1\na,2026-03-05,1\nb,2026-03-04,1\nb,2026-03-05,1\n", 1), `2 series one below the other, such as "a" and "b"`},
		"JSON of something": {`{"a":1}`, "has no list"},
	} {
		_, _, _, err := table.Read(strings.NewReader(c.text), table.Options{})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, want %q", name, err, c.want)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add("timestamp,value\n2026-03-04T12:00:00Z,1\n2026-03-04T12:01:00Z,2\n")
	f.Add("1,NaN\n2,-1\n2,1e400\n")
	f.Add("Zeit;Wert\n02.03.2026 14:00;1.010,5\n02.03.2026 15:00;1\n")
	f.Add(`[{"t":"2026-03-04","v":1},{"t":"2026-03-05","v":2}]`)
	f.Fuzz(func(t *testing.T, text string) {
		s, _, _, err := table.Read(strings.NewReader(text), table.Options{})
		if err != nil {
			return
		}
		if s.Step <= 0 || len(s.Values) == 0 || len(s.Values) > series.MaxSamples {
			t.Fatalf("%d samples every %v", len(s.Values), s.Step)
		}
		for i, v := range s.Values {
			if v < 0 || v > series.MaxLoad {
				t.Fatalf("sample %d is %v", i, v)
			}
		}
	})
}

func TestTimesWithoutAZoneAreInTheGivenOne(t *testing.T) {
	const autumn = "2026-10-25 01:30,1\n2026-10-25 02:00,2\n2026-10-25 02:30,3\n2026-10-25 02:00,4\n2026-10-25 02:30,5\n2026-10-25 03:00,6\n"
	s, repairs, notes, err := table.Read(strings.NewReader(autumn), table.Options{Zone: "Europe/Berlin"})
	if err != nil || repairs.Any() || notes.AssumedUTC || len(s.Values) != 6 || s.Start.Format("15:04Z07") != "23:30Z" {
		t.Error(s, repairs, notes, err)
	}
	for text, want := range map[string]bool{
		"2026-03-02 01:00,1\n2026-03-02 02:00,2\n": true, "46000.25,1\n46000.5,2\n": true,
		"2026-03-02 01:00Z,1\n2026-03-02 03:00+01,2\n": false, "1772400000,1\n1772400060,2\n": false,
	} {
		if _, _, notes, err := table.Read(strings.NewReader(text), table.Options{}); err != nil || notes.AssumedUTC != want {
			t.Errorf("%q: %+v, %v", text, notes, err)
		}
	}
}
