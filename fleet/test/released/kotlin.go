package released

import (
	"encoding/xml"
	"os"
	"strings"
	"testing"
)

// kotlinAPI returns the Kotlin SDK's coordinates and its API. make test-kotlin checks api.txt against the
// compiled library, so this test needs no Kotlin.
func kotlinAPI(t *testing.T) []string {
	pom, err := os.ReadFile("protocol/kotlin/pom.xml")
	check(t, err)
	var project struct {
		Group    string `xml:"groupId"`
		Artifact string `xml:"artifactId"`
	}
	check(t, xml.Unmarshal(pom, &project))

	api, err := os.ReadFile("protocol/kotlin/api.txt")
	check(t, err)
	return append(strings.Split(strings.TrimSpace(string(api)), "\n"), "Maven: "+project.Group+":"+project.Artifact)
}
