package api

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/apitest"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/security/sasl"
)

// sesame is a SASL mechanism that accepts the password "sesame".
type sesame struct{}

func (sesame) Mechanisms() []string            { return []string{"S"} }
func (sesame) SessionMax(string) time.Duration { return 2 * time.Second }

func (s sesame) Begin(mechanism string) sasl.Exchange {
	if mechanism != "S" {
		return nil
	}
	return s
}

func (sesame) Rejection() *sasl.Failure { return nil }

func (sesame) Step(_ context.Context, token []byte, _ time.Time) ([]byte, *sasl.Identity, error) {
	if string(token) != "sesame" {
		return nil, nil, &sasl.Failure{}
	}
	return nil, &sasl.Identity{Principal: "User:ali"}, nil
}

func (sesame) Handle(_ context.Context, r *Request, w *wire.Response) error {
	w.Buf = append(w.Buf, r.Body...)
	return nil
}

// A frame arrives every 700 ms. No frame reaches a handler unless the password was sent within the session lifetime.
func FuzzSession(f *testing.F) {
	frame := func(req kmsg.Request) []byte { return new(kmsg.RequestFormatter).AppendRequest(nil, req, 1)[4:] }
	between, hello := []byte("||"), frame(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "S"})
	word, other := frame(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("sesame")}), frame(&kmsg.MetadataRequest{Version: 12})
	f.Add(bytes.Join([][]byte{frame(&kmsg.ApiVersionsRequest{}), hello, word, other, hello, word, other, other, other}, between))
	f.Add(bytes.Join([][]byte{frame(&kmsg.SASLHandshakeRequest{Mechanism: "S"}), []byte("sesame"), other}, between))
	for key := range kmsg.Key(kmsg.MaxKey + 1) {
		if req := key.Request(); req != nil {
			for _, version := range []int16{0, req.MaxVersion()} {
				f.Add(bytes.Join([][]byte{hello, frame(apitest.Requests(key, version, apitest.Subject{Name: "t"})[0])}, between))
			}
		}
	}
	f.Fuzz(func(t *testing.T, frames []byte) {
		now, passwordSent := time.Unix(1e9, 0), time.Time{}
		s := (&Authenticator{SASL: sesame{}, Versions: sesame{}, FrameMax: 8 << 10, Now: func() time.Time { return now }}).NewSession(Request{})
		for frame := range bytes.SplitSeq(frames, between) {
			now = now.Add(700 * time.Millisecond)
			if bytes.Contains(frame, []byte("sesame")) {
				passwordSent = now
			}
			step, err := s.Step(t.Context(), frame)
			harmless := bytes.HasPrefix(frame, word[:2]) && !passwordSent.IsZero()
			if step.Caller != nil && passwordSent != now || step.Pass && now.Sub(passwordSent) > 2*time.Second && !harmless {
				t.Fatalf("%q: got %+v", frame, step)
			}
			if err != nil {
				return
			}
		}
	})
}
