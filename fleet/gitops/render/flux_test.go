package render

import (
	"strings"
	"testing"
)

func TestFluxDoesNotWaitForCertificatesJob(t *testing.T) {
	files := render(t, fleet(t, "core:\n", "secrets: {certificates: auto}\ncore:\n"))
	_, part, _ := strings.Cut(string(files["clusters/us/us-1/barrage.yaml"]), "name: barrage-certificates\n")
	part, _, _ = strings.Cut(part, "---")
	contains(t, part, "wait: false")
}
