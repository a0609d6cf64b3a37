package registry

import (
	"errors"
	"io"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/registry/model"
)

const (
	// A body above largeBody waits until fewer than largeBodiesMax others are in memory.
	largeBody      = 64 << 10
	largeBodiesMax = 4

	// StaleHeader marks a response from a broker that could not confirm that it has all changes.
	StaleHeader = "Gregor-Stale"
)

var (
	responseTypes = []string{"application/vnd.schemaregistry.v1+json", "application/vnd.schemaregistry+json", "application/json"}
	requestTypes  = append([]string{"", "application/octet-stream"}, responseTypes...)

	errBodyTooLarge = model.Errorf(model.TooLarge, "The request body has more than %d bytes.", bodyMax)
)

// Handler implements host.Registry.
func (s *Service) Handler(authenticate host.Authenticator) http.Handler {
	origins := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		contentType, acceptable := negotiate(r.Header.Get("Accept"))
		var resp extension.RegistryResponse
		caller, err := authenticate(r)
		switch {
		case err != nil:
			w.Header().Set("WWW-Authenticate", `Basic realm="schema registry"`)
			err = model.Errorf(model.Unauthorized, "Authentication failed: %v", err)
		case origins.Check(r) != nil:
			err = model.Errorf(model.Forbidden, "A page of another site may not send requests to the registry.")
		case !acceptable:
			err = model.Errorf(model.NotAcceptable, "The registry responds only with %s or %s.", responseTypes[0], responseTypes[2])
		default:
			err = s.withBody(w, r, func(body []byte) {
				resp = s.Serve(r.Context(), caller, extension.RegistryRequest{Method: r.Method, Target: r.URL.RequestURI(), Body: body})
			})
		}
		if err != nil {
			resp = errorResponse(err)
			s.count(resp.Status)
		}
		h := w.Header()
		h["Content-Type"], h["Content-Length"] = []string{contentType}, []string{strconv.Itoa(len(resp.Body))}
		if resp.Stale {
			h.Set(StaleHeader, "true")
		}
		w.WriteHeader(resp.Status)
		_, _ = w.Write(resp.Body) // the client has gone
	})
}

// negotiate returns the type of the response for an Accept header.
func negotiate(accept string) (contentType string, ok bool) {
	for _, t := range responseTypes {
		if strings.Contains(accept, t) {
			return t, true
		}
	}
	return responseTypes[0], accept == "" || strings.Contains(accept, "*/*") || strings.Contains(accept, "application/*")
}

// withBody reads the body of a request, and calls use unless it returns an error.
func (s *Service) withBody(w http.ResponseWriter, r *http.Request, use func([]byte)) error {
	if r.Method != http.MethodPost && r.Method != http.MethodPut {
		use(nil)
		return nil
	}
	if t, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); !slices.Contains(requestTypes, t) {
		return model.Errorf(model.UnsupportedMediaType, "The request needs the header Content-Type: %s or %s.", responseTypes[0], responseTypes[2])
	}
	if r.ContentLength > bodyMax {
		_, _ = io.CopyN(io.Discard, r.Body, 4*bodyMax) // a client that is still writing would see a broken pipe instead of the error
		return errBodyTooLarge
	}
	if r.ContentLength < 0 || r.ContentLength > largeBody {
		select {
		case s.uploading <- struct{}{}:
			defer func() { <-s.uploading }()
		case <-r.Context().Done():
			return model.Errorf(model.TimedOut, "The request has waited too long for other large ones.")
		}
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, bodyMax))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return errBodyTooLarge
	}
	if err != nil {
		return model.Errorf(model.BadRequest, "The request body cannot be read: %v", err)
	}
	use(body)
	return nil
}
