package cmd

import "testing"

func TestClusterHasOneAPIServer(t *testing.T) {
	for second, wantErr := range map[string]bool{"eu=https://127.0.0.1:2": true, "eu=https://127.0.0.1:1": false} {
		flags := bootstrapFlags{APIServer: []string{"eu=https://127.0.0.1:1", second}}

		_, err := flags.apiServers()

		if (err != nil) != wantErr {
			t.Errorf("%s: got %v, want an error: %t", second, err, wantErr)
		}
	}
}
