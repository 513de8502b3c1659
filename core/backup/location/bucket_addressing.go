package location

import (
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"
)

// virtualHostDomains are the providers that want the bucket in the host name, besides those that the client knows.
var virtualHostDomains = []string{
	".myqcloud.com",      // Tencent COS
	".myhuaweicloud.com", // Huawei OBS
	".volces.com",        // Volcengine TOS
}

// bucketLookup decides whether requests go to BUCKET.HOST or to HOST/BUCKET.
func bucketLookup(style string, endpoint *url.URL, bucket string) (minio.BucketLookupType, error) {
	host := strings.ToLower(endpoint.Hostname())
	switch style {
	case "path":
		return minio.BucketLookupPath, nil
	case "virtual":
		if net.ParseIP(host) != nil {
			return 0, fmt.Errorf("virtual needs an endpoint with a DNS name, not %s: change the endpoint, or use path", host)
		}
		return minio.BucketLookupDNS, nil
	case "", "auto":
		for _, domain := range virtualHostDomains {
			// A wildcard certificate does not cover a bucket's name with a dot.
			if strings.HasSuffix(host, domain) && !strings.Contains(bucket, ".") {
				return minio.BucketLookupDNS, nil
			}
		}
		return minio.BucketLookupAuto, nil
	}
	return 0, fmt.Errorf("unknown style %.40q: use auto, virtual or path", style)
}
