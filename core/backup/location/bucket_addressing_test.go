package location

import (
	"strings"
	"testing"
	"time"
)

func TestBucketAddressing(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_REGION", "region") // with it, signing a URL sends no request

	addressOrError := func() string {
		b, err := openBucket("s3://chat/", nil)
		if err != nil {
			return err.Error()
		}
		defer b.close()

		signed, err := b.s3.PresignedGetObject(t.Context(), b.bucket, "key", time.Minute, nil)
		if err != nil {
			t.Fatal(err)
		}
		return signed.String()
	}

	for _, test := range []struct{ style, host, want string }{
		{"", "s3.example.com", "//s3.example.com/chat/key"},
		{"virtual", "s3.example.com:9000", "//chat.s3.example.com:9000/key"},
		{"", "cos.region.myqcloud.com", "//chat.cos.region.myqcloud.com/key"},
		{"path", "cos.region.myqcloud.com", "//cos.region.myqcloud.com/chat/key"},
		{"virtual", "127.0.0.1:9000", "needs an endpoint with a DNS name"},
		{"dns", "s3.example.com", "use auto, virtual or path"},
	} {
		t.Setenv("AWS_S3_ADDRESSING_STYLE", test.style)
		t.Setenv("AWS_ENDPOINT_URL_S3", "https://"+test.host)
		if got := addressOrError(); !strings.Contains(got, test.want) {
			t.Errorf("style %q at %s: got %s, want %s", test.style, test.host, got, test.want)
		}
	}
}
