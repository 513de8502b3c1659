package adapter

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A handler serves requests. It limits their number, asks the authoriser whether a
// request is allowed, and returns a document or a metric.
type handler struct {
	authoriser *authoriser // nil: every client may read the metrics
	documents  map[string][]byte
	metrics    metrics
	slots      chan struct{} // one for each running request
}

func newHandler(auth *authoriser, m metrics) *handler {
	return &handler{authoriser: auth, documents: documents(), metrics: m, slots: make(chan struct{}, maxRequests)}
}

// ServeHTTP serves one request. The path is parsed only once, so that the permission
// check and the response always refer to the same metric.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-cache, private") // the next client may not have the permission
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		refuse(w, refusal(http.StatusMethodNotAllowed, metav1.StatusReasonMethodNotAllowed, "metrics are read only: use GET"))
		return
	}

	switch r.URL.Path {
	case "/healthz", "/livez", "/readyz": // kubelets send no credentials, and need a response even under load
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = w.Write([]byte("ok"))
		return
	}

	select {
	case h.slots <- struct{}{}:
		defer func() { <-h.slots }()
	default:
		w.Header().Set("Retry-After", "1")
		refuse(w, refusal(http.StatusTooManyRequests, metav1.StatusReasonTooManyRequests, "%d requests are being answered; try again in a second", maxRequests))
		return
	}

	response, err := h.respond(r)
	if err != nil {
		refuse(w, err)
		return
	}
	write(w, http.StatusOK, response)
}

// respond returns the requested document or metric as JSON, if the client may read it.
func (h *handler) respond(r *http.Request) ([]byte, error) {
	if len(r.RequestURI) > maxURL {
		return nil, refusal(http.StatusRequestURITooLong, metav1.StatusReasonBadRequest, "the URL has %d bytes; at most %d", len(r.RequestURI), maxURL)
	}

	namespace, metric, isMetric := parseMetricPath(r.URL.Path)
	if h.authoriser != nil {
		if err := h.authoriser.admit(r, namespace, metric); err != nil {
			return nil, err
		}
	}

	if !takesJSON(r.Header.Values("Accept")) {
		return nil, refusal(http.StatusNotAcceptable, metav1.StatusReasonNotAcceptable, "only application/json is served")
	}
	if isMetric {
		return h.metrics.respond(metric, r.URL.RawQuery)
	}
	if document, ok := h.documents[strings.TrimSuffix(r.URL.Path, "/")]; ok {
		return document, nil
	}
	return nil, refusal(http.StatusNotFound, metav1.StatusReasonNotFound, "there is nothing at this path; metrics are at %s/namespaces/NAMESPACE/METRIC", groupPath)
}

// parseMetricPath splits the path of a metric.
func parseMetricPath(path string) (namespace, metric string, ok bool) {
	rest, ok := strings.CutPrefix(path, groupPath+"/namespaces/")
	namespace, metric, _ = strings.Cut(strings.TrimSuffix(rest, "/"), "/")
	if !ok || namespace == "" || metric == "" || strings.Contains(metric, "/") {
		return "", "", false
	}
	return namespace, metric, true
}

// takesJSON reports whether a client accepts plain JSON. A client that only accepts
// another form of it ("as=…") does not. The API server then repeats its request for
// the plain form.
func takesJSON(accept []string) bool {
	if len(accept) == 0 {
		return true
	}
	for one := range strings.SplitSeq(strings.Join(accept, ","), ",") {
		kind, parameters, err := mime.ParseMediaType(one)
		if err != nil || parameters["as"] != "" {
			continue
		}
		switch kind {
		case "application/json", "application/*", "*/*":
			return true
		}
	}
	return false
}

// refusal returns an error in the form that Kubernetes' clients expect.
func refusal(code int32, reason metav1.StatusReason, format string, args ...any) *apierrors.StatusError {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"},
		Status:   metav1.StatusFailure, Code: code, Reason: reason, Message: fmt.Sprintf(format, args...),
	}}
}

func refuse(w http.ResponseWriter, err error) {
	status, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok {
		status = refusal(http.StatusInternalServerError, metav1.StatusReasonInternalError, "%s", err)
	}
	write(w, int(status.ErrStatus.Code), encode(status.ErrStatus))
}

func write(w http.ResponseWriter, code int, body []byte) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_, _ = w.Write(body)
}

// encode marshals values of this package, which can all be represented in JSON.
func encode(v any) []byte {
	var b bytes.Buffer
	if err := json.NewEncoder(&b).Encode(v); err != nil {
		panic(fmt.Sprintf("encode %T: %v", v, err))
	}
	return b.Bytes()
}
