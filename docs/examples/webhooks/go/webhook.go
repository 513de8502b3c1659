// Webhook receives webhooks, verifies their signatures and skips duplicates.
// Set WEBHOOK_SECRET: see docs/guide/webhooks.md.
package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"sync"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
)

func main() {
	webhook, err := standardwebhooks.NewWebhook(os.Getenv("WEBHOOK_SECRET"))
	if err != nil {
		log.Fatal(err)
	}
	var handled sync.Map
	receive := func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 4<<20))
		if err == nil {
			err = webhook.Verify(body, r.Header)
		}
		var batch struct {
			Data struct {
				Events []struct{ ID, Type, Room string }
			}
		}
		if err == nil {
			err = json.Unmarshal(body, &batch)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		for _, e := range batch.Data.Events {
			if _, seen := handled.LoadOrStore(e.ID, true); !seen {
				fmt.Fprintln(os.Stdout, e.Type, e.Room)
			}
		}
		w.WriteHeader(http.StatusNoContent)
	}
	log.Fatal(http.ListenAndServe("127.0.0.1:"+cmp.Or(os.Getenv("PORT"), "9000"), http.HandlerFunc(receive)))
}
