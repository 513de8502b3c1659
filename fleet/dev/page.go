package dev

import (
	"embed"
	"encoding/json"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/barrage-im/barrage/fleet/dev/demo"
	"github.com/barrage-im/barrage/protocol/rpc"
)

//go:embed page
var files embed.FS

// contentSecurityPolicy prevents the page from loading anything from other hosts and from running
// inline scripts.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; media-src 'self'; " +
	"connect-src 'self' ws: wss:; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

// A page is the web page of a region. Its edge serves it beside WebSocket.
type page struct {
	region string
	ports  func() []regionPort                         // read at every request, because it is empty until all regions are running
	state  func() (*rpc.ControlState, <-chan struct{}) // nil: the page runs by itself
	gate   *gate
	demo   *demoParts // nil without --demo
	words  *words     // nil: visitors cannot hold messages for moderation
}

// A regionPort is the port of a region's page. The host is the one in the request.
type regionPort struct{ name, port string }

// info is the first thing that the page requests.
type info struct {
	Region  string       `json:"region"`
	Regions []regionLink `json:"regions"`
	Closed  bool         `json:"closed"` // visitors need the access token
	Words   bool         `json:"words"`  // visitors can have messages with certain words held
	Demo    bool         `json:"demo,omitempty"`
	Room    string       `json:"room,omitempty"`  // with the demo's chat
	Video   string       `json:"video,omitempty"` // with the demo's comments
}

type regionLink struct {
	Name string `json:"name"`
	URL  string `json:"url"`
}

func (p *page) handler() http.Handler {
	static, err := fs.Sub(files, "page")
	if err != nil {
		panic("dev: the embedded page is missing") // only possible with a wrong go:embed line
	}

	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(static))
	mux.HandleFunc("GET /dev/info", p.serveInfo)
	mux.HandleFunc("GET /dev/token", forLocalPages(p.gate.requireAccess(p.gate.serveToken)))
	if p.state != nil {
		mux.HandleFunc("GET /dev/home", p.gate.requireAccess(p.serveHome))
	}
	if p.words != nil {
		mux.HandleFunc("GET /dev/words", p.gate.requireAccess(p.words.serveHeld))
		mux.HandleFunc("POST /dev/words", p.gate.requireAccess(p.words.serveHold))
	}
	if p.demo != nil {
		mux.HandleFunc("GET /dev/demo", p.gate.requireAccess(p.demo.handler((*demo.Demo).ServeBoard)))
		mux.HandleFunc("POST /dev/demo/outage", p.gate.requireAccess(p.demo.handler((*demo.Demo).ServeOutage)))
	}

	protected := http.NewCrossOriginProtection().Handler(mux) // pages of other origins may read, but not change anything
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", contentSecurityPolicy)
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Referrer-Policy", "no-referrer")
		w.Header().Set("Cache-Control", "no-cache")
		protected.ServeHTTP(w, r)
	})
}

// forLocalPages lets pages on any port of the browser's machine read the response, such as those
// of a front-end development server. Web sites must not get a moderator's token.
func forLocalPages(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Add("Vary", "Origin")
		origin := r.Header.Get("Origin")
		if parsed, err := url.Parse(origin); err == nil && isLoopback(parsed.Hostname()) {
			w.Header().Set("Access-Control-Allow-Origin", origin)
		}
		next(w, r)
	}
}

func (p *page) serveInfo(w http.ResponseWriter, r *http.Request) {
	host, _, err := net.SplitHostPort(r.Host)
	if err != nil {
		host = strings.Trim(r.Host, "[]")
	}

	response := info{Region: p.region, Regions: []regionLink{}, Closed: p.gate.access != "", Words: p.words != nil, Demo: p.demo != nil}
	if p.demo != nil {
		response.Room = p.demo.samples.Room
		response.Video = p.demo.samples.Video
	}
	for _, region := range p.ports() {
		response.Regions = append(response.Regions, regionLink{region.name, "//" + net.JoinHostPort(host, region.port) + "/"})
	}

	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(response) // the browser may have disconnected
}
