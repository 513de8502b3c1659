package comments

import (
	"fmt"
	"strings"
	"testing"
)

func TestTextDoesNotDecideTheFormat(t *testing.T) {
	for _, file := range []string{`{"code":0,"data":[[1,0,255,"ann",%q]]}`, `{"player":"v","time":1,"text":%q}`} {
		for _, text := range []string{"at_ms", "[Script Info]", "vposMs", "a vpos="} {
			content := fmt.Sprintf(file, text)
			if r, err := NewReader(strings.NewReader(content)); err != nil || !r.Scan() || r.Comment.Text != text {
				t.Errorf("%s was not read: %v", content, err)
			}
		}
	}
}
