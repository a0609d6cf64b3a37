package api

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
)

// This file has the common parts of the handlers that take kmsg's request, but encode the response themselves because it has an
// entry for each of many partitions.

// decodeInPlace reserves memory for the body of r and parses it into req, whose byte slices then point into the body. It also
// sends earlier responses, because the handler may wait.
func (s *Server) decodeInPlace(r *Request, w *wire.Response, req kmsg.Request) error {
	if err := s.reserveBody(s.apis[r.Key], r); err != nil {
		return err
	}
	req.SetVersion(r.Version)
	if err := req.ReadFrom(r.Body); err != nil {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	return w.Flush()
}

// throttleEncoded applies the quotas to a request whose response has been encoded. The body starts with the throttle time in
// version since and later.
func throttleEncoded(r *Request, body []byte, since int16) {
	if r.Account == nil {
		return
	}
	ms := mute(r, r.Account.End())
	if r.Version >= since {
		binary.BigEndian.PutUint32(body, uint32(ms))
	}
}

func appendInt16(b []byte, v int16) []byte { return binary.BigEndian.AppendUint16(b, uint16(v)) }
func appendInt32(b []byte, v int32) []byte { return binary.BigEndian.AppendUint32(b, uint32(v)) }
func appendInt64(b []byte, v int64) []byte { return binary.BigEndian.AppendUint64(b, uint64(v)) }

// endStruct ends a struct that has no tagged fields.
func endStruct(b []byte, flexible bool) []byte {
	if flexible {
		return append(b, 0)
	}
	return b
}
