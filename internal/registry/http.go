package registry

import (
	"bytes"
	"cmp"
	"context"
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
	"github.com/gregor-kafka/gregor/internal/registry/work"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// StaleHeader marks a response from a broker that could not confirm that it has all changes.
const StaleHeader = "Gregor-Stale"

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
		limit, limited := errors.AsType[host.LimitError](err)
		switch {
		case limited:
			w.Header().Set("Retry-After", limit.RetryAfter())
			err = model.Errorf(http.StatusTooManyRequests, "Authentication failed: %v", err)
		case errors.As(err, new(host.TransportError)):
			err = model.Errorf(model.Forbidden, "Authentication failed: %v", err)
		case err != nil:
			w.Header().Set("WWW-Authenticate", `Basic realm="schema registry"`)
			err = model.Errorf(model.Unauthorized, "Authentication failed: %v", err)
		case origins.Check(r) != nil:
			err = model.Errorf(model.Forbidden, "A page of another site may not send requests to the registry.")
		case !acceptable:
			err = model.Errorf(model.NotAcceptable, "The registry responds only with %s or %s.", responseTypes[0], responseTypes[2])
		default:
			var held int64
			err = s.withBody(w, r, userOf(caller), func(body []byte) {
				resp, held = s.respondWithin(r.Context(), caller, extension.RegistryRequest{Method: r.Method, Target: targetOf(r), Body: body})
			})
			if held > 0 {
				defer s.responses.Release(userOf(caller), held)
			}
		}
		if err != nil {
			resp = errorResponse(err)
		}
		s.count(resp.Status)
		h := w.Header()
		h["Content-Type"], h["Content-Length"] = []string{contentType}, []string{strconv.Itoa(len(resp.Body))}
		if resp.Stale {
			h.Set(StaleHeader, "true")
		}
		w.WriteHeader(resp.Status)
		_, _ = w.Write(resp.Body) // the client has gone
	})
}

// skipMapEntries is the parameter that sets model.Submission.SkipsMapEntries.
const skipMapEntries = "skipMapEntries"

// targetOf returns the path and the query of a request. Only a header tells the descriptors of Confluent's JavaScript client from
// Python's, and it becomes a parameter because headers are not forwarded to the writer.
func targetOf(r *http.Request) string {
	target := *r.URL
	if r.Method == http.MethodPost && strings.HasPrefix(r.Header.Get("Confluent-Client-Version"), "javascript/") {
		target.RawQuery += "&" + skipMapEntries + "=true"
	}
	return target.RequestURI()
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

// respondWithin also returns the bytes of s.responses that the caller must release. A large response that finds no room is dropped,
// and made again when there is some. That is safe, because only a deletion cannot be repeated.
func (s *Service) respondWithin(ctx context.Context, caller security.Caller, r extension.RegistryRequest) (_ extension.RegistryResponse, held int64) {
	resp := s.respond(ctx, caller, r)
	size := int64(len(resp.Body))
	switch {
	case size <= largeMessage || r.Method == http.MethodDelete:
		return resp, 0
	case s.responses.TryAcquire(userOf(caller), size):
		return resp, size
	}
	if err := s.responses.Acquire(ctx, userOf(caller), size); err != nil {
		return errorResponse(errBusy), 0
	}
	return s.respond(ctx, caller, r), size
}

func hasBody(method string) bool { return method == http.MethodPost || method == http.MethodPut }

// withBody reads the body of a request, and calls use unless it returns an error.
func (s *Service) withBody(w http.ResponseWriter, r *http.Request, user work.User, use func([]byte)) error {
	if !hasBody(r.Method) {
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
	in := http.MaxBytesReader(w, r.Body, bodyMax)
	body, err := io.ReadAll(io.LimitReader(in, largeMessage+1))
	if len(body) > largeMessage {
		size := cmp.Or(max(r.ContentLength, 0), bodyMax)
		if err := s.bodies.Acquire(r.Context(), user, size); err != nil {
			_, _ = io.Copy(io.Discard, in) // as above
			return errBusy
		}
		defer s.bodies.Release(user, size)
		all := bytes.NewBuffer(slices.Grow(body, int(max(r.ContentLength, 0))))
		_, err = all.ReadFrom(in)
		body = all.Bytes()
	}
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return errBodyTooLarge
	}
	if err != nil {
		return model.Errorf(model.BadRequest, "The request body cannot be read: %v", err)
	}
	use(body)
	return nil
}
