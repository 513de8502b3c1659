package schedule

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // the image has no database of time zones
)

// zones has the zones that were loaded, by name. There are about 600.
var zones sync.Map

var zoneName = regexp.MustCompile(`^(UTC|GMT|[A-Z][a-z]+|[A-Z][A-Za-z]+(/[A-Z][-+\w]+)+)$`)

// LoadZone returns the zone with a name such as Asia/Tokyo. It refuses abbreviations: people mean
// different zones by them, and EST has no summer time.
func LoadZone(name string) (*time.Location, error) {
	if zone := zoneNamed(name); zone != nil {
		return zone, nil
	}
	return nil, fmt.Errorf("%.60q is not known: use a name such as %s", name, cmp.Or(likelyZone(name), "Europe/Berlin, America/New_York or UTC"))
}

func zoneNamed(name string) *time.Location {
	if zone, ok := zones.Load(name); ok {
		return zone.(*time.Location)
	}
	if zoneName.MatchString(name) && name != "Local" {
		if zone, err := time.LoadLocation(name); err == nil {
			zones.Store(name, zone)
			return zone
		}
	}
	return nil
}

// commonZones have abbreviations and offsets that people write in place of the name.
var commonZones = map[string]string{
	"UTC": "UTC GMT Z +0000", "Europe/London": "BST", "Europe/Berlin": "CET CEST +0100", "Europe/Athens": "EET EEST +0200",
	"Europe/Moscow": "MSK +0300", "Asia/Kolkata": "IST +0530", "Asia/Jakarta": "WIB +0700", "Asia/Shanghai": "+0800",
	"Asia/Singapore": "SGT", "Asia/Tokyo": "JST +0900", "Asia/Seoul": "KST", "Australia/Sydney": "AEST AEDT +1000",
	"America/Sao_Paulo": "BRT -0300", "America/New_York": "ET EST EDT -0500", "America/Chicago": "CT CST CDT -0600",
	"America/Denver": "MT MST MDT -0700", "America/Los_Angeles": "PT PST PDT -0800",
}

var (
	zoneOffset = regexp.MustCompile(`^(?:UTC|GMT)?([-+]\d\d?(?::?\d\d)?)$`)
	zoneWord   = regexp.MustCompile(`[a-z]+`)
)

// likelyZone returns the zone that an abbreviation, an offset, a city or a name in the wrong case
// may mean. It returns "" if there is none.
func likelyZone(text string) string {
	short := strings.ToUpper(text)
	if part := zoneOffset.FindStringSubmatch(short); part != nil {
		if zone := parseOffset(part[1]); zone != nil {
			short = zone.String()
		}
	}

	for name, others := range commonZones {
		if slices.Contains(strings.Fields(others), short) {
			return name
		}
	}

	name := zoneWord.ReplaceAllStringFunc(strings.ToLower(strings.ReplaceAll(text, " ", "_")), func(word string) string {
		return strings.ToUpper(word[:1]) + word[1:]
	})
	for _, area := range []string{"", "Africa/", "America/", "Asia/", "Australia/", "Europe/", "Pacific/"} {
		if zoneNamed(area+name) != nil {
			return area + name
		}
	}
	return ""
}
