package comments

import (
	"strings"
	"testing"
)

func TestLookalikeIsRefused(t *testing.T) {
	for name, file := range map[string]string{
		"a web page":            "<!DOCTYPE html>\n<html><body><i>Please sign in</i></body></html>",
		"rows in another order": `[[12.5,"hello","#fff",1,"ann"],[13,"hi","#fff",1,"bob"]]`,
	} {
		list, _, err := readAll(strings.NewReader(file))

		if err == nil || !strings.Contains(err.Error(), "unsupported format") {
			t.Errorf("%s: got %+v, %v; want a refusal", name, list, err)
		}
	}
}

func TestVideoWithoutCommentsIsRead(t *testing.T) {
	for _, file := range []string{XMLHeader + XMLFooter, "<!-- <b> --><i/>", `{"code":0,"data":[]}`} {
		_, _, err := readAll(strings.NewReader(file))
		if err != nil {
			t.Errorf("%q: %v", file, err)
		}
	}
}

func TestErrorResponseIsRefused(t *testing.T) {
	for file, want := range map[string]string{
		`{"code":-404,"data":[]}`:                         "-404",
		`{"data":[],"code":"500","msg":"busy"}`:           "busy",
		`{"code":1,"data":[]}`:                            `"code":1`,
		`{"code":1,"name":"forbidden","msg":"no access"}`: "no access",
		`{"error":{"reason":"gone"},"data":[]}`:           "gone",
		`{"success":false,"data":[]}`:                     "success",
		`{"code":403,"data":[` + row + `]}`:               "403",
	} {
		_, _, err := readAll(strings.NewReader(file))

		if err == nil || !strings.Contains(err.Error(), "error response") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want a refusal with %q", file, err, want)
		}
	}
}

func TestOtherCodesOfSuccessAreRead(t *testing.T) {
	for _, file := range []string{
		`{"code":1,"danmaku":[]}`, `{"code":200,"error":null,"data":[]}`, `{"code":0,"error":"","data":[]}`, `{"code":23,"danmuku":[` + row + `]}`,
	} {
		_, _, err := readAll(strings.NewReader(file))
		if err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}
