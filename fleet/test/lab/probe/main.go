//go:build linux

// Probe runs in the pods of the lab's own tests, because the images have no shell. On
// request, it reports its name, resolves names and fetches URLs.
//
//	GET /            the pod's host name
//	GET /resolve?name=N   N's addresses, one a line
//	GET /fetch?url=U      the response of U
//
// With -sleep it only waits. As an init container, that makes a pod start as slowly as on a new machine.
package main

import (
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"time"
)

const (
	timeout = 5 * time.Second
	maxBody = 1 << 16
)

func main() {
	sleep := flag.Duration("sleep", 0, "wait this long and exit")
	flag.Parse()
	if *sleep > 0 {
		time.Sleep(*sleep)
		return
	}

	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		name, err := os.Hostname()
		respond(w, name, err)
	})

	http.HandleFunc("/resolve", func(w http.ResponseWriter, r *http.Request) {
		addrs, err := net.DefaultResolver.LookupHost(r.Context(), r.FormValue("name"))
		respond(w, strings.Join(addrs, "\n"), err)
	})

	client := &http.Client{Timeout: timeout}
	http.HandleFunc("/fetch", func(w http.ResponseWriter, r *http.Request) {
		req, err := http.NewRequestWithContext(r.Context(), http.MethodGet, r.FormValue("url"), nil)
		if err != nil {
			respond(w, "", err)
			return
		}

		resp, err := client.Do(req)
		if err != nil {
			respond(w, "", err)
			return
		}
		defer resp.Body.Close()

		body, err := io.ReadAll(io.LimitReader(resp.Body, maxBody))
		respond(w, strings.TrimSpace(string(body)), err)
	})

	server := &http.Server{Addr: ":8080", ReadHeaderTimeout: timeout}
	log.Fatal(server.ListenAndServe())
}

func respond(w http.ResponseWriter, text string, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	fmt.Fprintln(w, text)
}
