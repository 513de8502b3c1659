package adapter

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	authentication "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Names that Kubernetes uses for groups of users.
const (
	anonymous       = "system:anonymous"
	unauthenticated = "system:unauthenticated"
	authenticated   = "system:authenticated"
)

// user is a user as Kubernetes describes it.
type user = authentication.UserInfo

// identify returns the user who sent a request, by a certificate or a token. Without
// either, the user is anonymous. An invalid certificate or token is refused.
func (a *authoriser) identify(r *http.Request) (user, error) {
	var credentialErr error
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		u, err := a.trust.Load().identify(r.TLS.PeerCertificates, r.Header)
		if err == nil {
			return withAuthenticated(u), nil
		}
		credentialErr = err
	}

	if token := bearer(r.Header); token != "" {
		status, err := a.reviewToken(r, token)
		if err != nil {
			return user{}, a.unavailable(err)
		}
		if status.Authenticated && status.User.Username != "" {
			return withAuthenticated(status.User), nil
		}
		credentialErr = errors.New("the cluster does not know the token")
	}

	if credentialErr != nil {
		a.badCredentialLog.Do(func() {
			a.log.Warn("refused a request for external metrics: its certificate or token is not valid", "address", r.RemoteAddr, "error", credentialErr)
		})
		return user{}, refusal(http.StatusUnauthorized, metav1.StatusReasonUnauthorized, "this cluster does not accept the certificate or token")
	}
	return user{Username: anonymous, Groups: []string{unauthenticated}}, nil
}

// withAuthenticated adds the group of all authenticated users.
func withAuthenticated(u user) user {
	if u.Username != anonymous && !slices.Contains(u.Groups, authenticated) && !slices.Contains(u.Groups, unauthenticated) {
		u.Groups = append(slices.Clone(u.Groups), authenticated)
	}
	return u
}

// reviewToken queries the cluster for the user of a token.
func (a *authoriser) reviewToken(r *http.Request, token string) (authentication.TokenReviewStatus, error) {
	if status, ok := a.tokenCache.get([]byte(token), time.Now()); ok {
		return status, nil
	}
	question := &authentication.TokenReview{Spec: authentication.TokenReviewSpec{Token: token}}
	if err := review(r.Context(), a.api.tokenReviews, "tokenreviews", question); err != nil {
		return authentication.TokenReviewStatus{}, err
	}
	a.tokenCache.put([]byte(token), question.Status, time.Now())
	return question.Status, nil
}

// bearer returns the token of a request; empty if there is none.
func bearer(h http.Header) string {
	scheme, token, _ := strings.Cut(strings.TrimSpace(h.Get("Authorization")), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}

// identify returns the user of a certificate. For the certificate of a proxy that is
// the user in the headers, otherwise it is the certificate's owner. Headers are only
// used with the certificate of a proxy.
func (t *trust) identify(chain []*x509.Certificate, h http.Header) (user, error) {
	proxyErr := verify(chain, t.proxies)
	if name := chain[0].Subject.CommonName; proxyErr == nil && len(t.proxyNames) > 0 && !slices.Contains(t.proxyNames, name) {
		proxyErr = fmt.Errorf("%q is not allowed to act as a proxy", name)
	}
	if proxyErr == nil {
		if u := t.userFromHeaders(h); u.Username != "" {
			return u, nil
		}
		proxyErr = errors.New("it names no user")
	}

	if err := verify(chain, t.clients); err != nil {
		return user{}, fmt.Errorf("certificate: not of a proxy: %w; not of a user: %w", proxyErr, err)
	}
	owner := chain[0].Subject
	if owner.CommonName == "" {
		return user{}, errors.New("the certificate has no common name")
	}

	digest := sha256.Sum256(chain[0].Raw)
	return user{Username: owner.CommonName, Groups: owner.Organization, Extra: map[string]authentication.ExtraValue{
		"authentication.kubernetes.io/credential-id": {"X509SHA256=" + hex.EncodeToString(digest[:])},
	}}, nil
}

// verify returns nil if a certificate is from the CA, otherwise the reason.
func verify(chain []*x509.Certificate, roots *x509.CertPool) error {
	if roots == nil { // without this check, Verify would use the machine's own CAs
		return errors.New("the cluster names no authority")
	}

	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	return err
}

// userFromHeaders returns the user in a proxy's headers. The name is empty if there is none.
func (t *trust) userFromHeaders(h http.Header) user {
	first := func(names []string) string {
		for _, name := range names {
			if v := h.Get(name); v != "" {
				return v
			}
		}
		return ""
	}

	u := user{Username: first(t.userHeaders), UID: first(t.uidHeaders), Extra: map[string]authentication.ExtraValue{}}
	for _, name := range t.groupHeaders {
		u.Groups = append(u.Groups, h.Values(name)...)
	}
	u.Groups = slices.DeleteFunc(u.Groups, func(group string) bool { return group == "" })

	for name, values := range h {
		for _, prefix := range t.extraHeaderPrefixes {
			if len(name) <= len(prefix) || !strings.EqualFold(name[:len(prefix)], prefix) {
				continue
			}
			key := strings.ToLower(name[len(prefix):])
			if plain, err := url.PathUnescape(key); err == nil {
				key = plain
			}
			u.Extra[key] = append(u.Extra[key], values...)
		}
	}
	return u
}
