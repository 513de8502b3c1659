package track

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestImportShowsFirstComments(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"imported":4,"done":4}`)
	}))
	defer server.Close()
	file := strings.NewReader(strings.Repeat(`{"at_ms":1500,"text":"hello","user":"ann"}`+"\n", 4))
	args := []string{"import", "video:1", "-", "--server", server.URL, "--token", "a.b.c", "-o", "json"}

	var stderr bytes.Buffer
	err := Command().RunWithInput(t.Context(), args, file, io.Discard, &stderr)
	if err != nil {
		t.Fatal(err)
	}

	want := "the input begins with:\n" + strings.Repeat("  at 1.5s, by ann: \"hello\"\n", sampleComments)
	if got := stderr.String(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestImportWithoutComments(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"imported":0,"done":0}`)
	}))
	defer server.Close()

	for _, c := range []struct {
		file  string
		fails bool
		want  string
	}{
		{`{"code":-404,"data":[]}`, true, "-404"},
		{"", false, "warning: the input has no comments"},
		{"\n \n", false, "warning: the input has no comments"},
		{`{"code":0,"data":[]}`, false, "warning: the input has no comments"},
		{"<i></i>", false, "warning: the input has no comments"},
	} {
		args := strings.Fields("import video:1 - --token a.b.c --server " + server.URL)

		var output bytes.Buffer
		err := Command().RunWithInput(t.Context(), args, strings.NewReader(c.file), io.Discard, &output)
		if err != nil {
			output.WriteString(err.Error())
		}

		if (err != nil) != c.fails || !strings.Contains(output.String(), c.want) {
			t.Errorf("%q: got %q, %v; want %q, failure: %t", c.file, output.String(), err, c.want, c.fails)
		}
	}
}
