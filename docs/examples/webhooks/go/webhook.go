// Webhook receives webhooks, verifies their signatures, skips duplicates, and keeps an archive
// of messages up to date. Set WEBHOOK_SECRET: see docs/guide/webhooks.md.
package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"sync"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
)

type event struct {
	ID, Type, Room, User string
	Rooms, Time          string
	Seq                  uint64
	Message              struct{ Gone string }
}

// archive appends a line to a file, which stands for your database.
func archive(format string, args ...any) error {
	f, err := os.OpenFile(cmp.Or(os.Getenv("ARCHIVE"), "archive.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, format+"\n", args...)
	return errors.Join(err, f.Close())
}

func handle(e event) error {
	switch {
	case e.Type == "message.published" && e.Message.Gone == "":
		return archive("store %s %d", e.Room, e.Seq)
	case e.Type == "message.retracted":
		return archive("delete %s %d", e.Room, e.Seq)
	case e.Type == "message.purged" && e.User == "*": // the room was deleted
		return archive("delete %s before %d", e.Room, e.Seq)
	case e.Type == "message.purged":
		return archive("delete %s of %s before %d", e.Room, e.User, e.Seq)
	case e.Type == "user.erased": // in Rooms, * matches any characters
		return archive("erase %s in %s until %s", e.User, e.Rooms, e.Time)
	case e.Type == "events.lost":
		return archive("reload %s", cmp.Or(e.Room, "all rooms")) // from the server API
	}
	return nil
}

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
				Events []event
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
			if _, seen := handled.Load(e.ID); seen {
				continue
			}
			if err := handle(e); err != nil {
				log.Println("not handled:", err)
				w.WriteHeader(http.StatusServiceUnavailable) // Barrage sends the events again
				return
			}
			handled.Store(e.ID, true) // only after it has worked
			fmt.Fprintln(os.Stdout, e.Type, e.Room)
		}
		w.WriteHeader(http.StatusNoContent)
	}

	log.Fatal(http.ListenAndServe("127.0.0.1:"+cmp.Or(os.Getenv("PORT"), "9000"), http.HandlerFunc(receive)))
}
