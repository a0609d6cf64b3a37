// Package overlong builds requests with a string of more than 32,767 bytes. A flexible version can carry one, but kmsg refuses to
// encode it.
package overlong

import (
	"bytes"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Placeholder is the value of the string field that Request replaces.
const Placeholder = "<overlong>"

// Request returns a request that is encoded like req, with text instead of Placeholder. It must be sent in a flexible version.
func Request(req kmsg.Request, text string) kmsg.Request { return request{req, text} }

type request struct {
	kmsg.Request
	text string
}

func (r request) AppendTo(dst []byte) []byte {
	before, after, found := bytes.Cut(r.Request.AppendTo(nil), compact(Placeholder))
	if !found {
		panic("BUG: the request has no placeholder, or its version is not flexible")
	}
	dst = append(dst, before...)
	dst = append(dst, compact(r.text)...)
	return append(dst, after...)
}

func compact(s string) []byte { return append(binary.AppendUvarint(nil, uint64(len(s))+1), s...) }
