package textfile_test

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"

	"github.com/barrage-im/barrage/protocol/format/textfile"
)

var texts = []struct {
	name string
	page encoding.Encoding
	text string
}{
	{"GB 18030", simplifiedchinese.GB18030, "今天天气很好\n我们一起去公园散步\n晚上看电影吃饭\n明天继续工作学习\n"},
	{"Big5", traditionalchinese.Big5, "今天天氣很好\n我們一起去公園散步\n晚上看電影吃飯\n明天繼續工作學習\n"},
	{"Shift JIS", japanese.ShiftJIS, "今日はとても良い天気です\nみんなで公園へ行きましょう\nコーヒーを飲む\n"},
	{"EUC-JP", japanese.EUCJP, "今日はとても良い天気です\nみんなで公園へ行きましょう\nコーヒーを飲む\n"},
	{"EUC-KR", korean.EUCKR, "오늘은 날씨가 아주 좋습니다\n우리 같이 공원에 갑시다\n저녁에 영화를 보자\n"},
	{"Windows-1251", charmap.Windows1251, "сегодня очень хорошая погода\nпойдём вместе в парк\nвечером посмотрим кино\n"},
	{"Windows-1251", charmap.Windows1251, "СЕГОДНЯ ОЧЕНЬ ХОРОШАЯ ПОГОДА\nВечером Посмотрим Кино\n"},
	{"Windows-1256", charmap.Windows1256, "الطقس جميل اليوم\nنذهب معا إلى الحديقة\nثم نشاهد فيلما\n"},
	{"Windows-1252", charmap.Windows1252, strings.Repeat("größer\nübermütig\ncafé crème\nmañana\nçà et là\n", 3)},
}

func TestCodePagesAreKnownByTheirFrequentLetters(t *testing.T) {
	for _, c := range texts {
		raw, err := c.page.NewEncoder().String(c.text)
		if err != nil {
			t.Fatal(err)
		}
		if text, name := textfile.CodePage([]byte(raw)); name != c.name || string(text) != c.text {
			t.Errorf("%s: %q, %.60q", c.name, name, text)
		}
	}
}

func TestCodePageNeedsEnoughLetters(t *testing.T) {
	for _, raw := range []string{"", "caf\xe9\n", "\xc4\xe3\xba\xc3\n", strings.Repeat("\x81\x01\xff", 40)} {
		if _, name := textfile.CodePage([]byte(raw)); name != "" {
			t.Errorf("%.20q was recognised as %s, want none", raw, name)
		}
	}
}
