package console

import "net/http"

// setSecurityHeaders sets the headers of every response.
func setSecurityHeaders(h http.Header) {
	h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "+
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
}

// checkSender rejects a request that another site has made the browser send.
func (c *Console) checkSender(r *request) error {
	if err := new(http.CrossOriginProtection).Check(r.http); err != nil {
		return &statusError{err, http.StatusForbidden}
	}
	return nil
}
