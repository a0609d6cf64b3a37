package pkcs12

import (
	"crypto/x509"
	"errors"
	"math"
)

// ASN.1 tags, without the bit for constructed values.
const (
	tagInteger     = 0x02
	tagOctetString = 0x04
	tagOID         = 0x06
	tagSequence    = 0x10

	constructedBit = 0x20

	depthMax  = 32      // real stores stay below 16
	valuesMax = 1 << 20 // in one encoding; a certificate takes about 20
)

var errMalformed = errors.New("the data is corrupt or incomplete")

// A value is a parsed ASN.1 value. The accessors return zero values for parts that are missing or have another type,
// so that callers check only the results that they use.
type value struct {
	tag      byte
	contents []byte  // of a primitive value
	parts    []value // of a constructed value
}

// parseBER parses the first value of data. Unlike encoding/asn1, it accepts indefinite lengths and strings in several
// parts, which Bouncy Castle and NSS write.
func parseBER(data []byte) (value, error) {
	return (&berReader{valuesLeft: valuesMax}).read(&data, 0)
}

type berReader struct{ valuesLeft int }

// read removes one value from the start of data.
func (r *berReader) read(data *[]byte, depth int) (v value, _ error) {
	rest := *data
	r.valuesLeft--
	if len(rest) < 2 || depth > depthMax || r.valuesLeft < 0 {
		return v, errMalformed
	}
	constructed, indefinite, size := rest[0]&constructedBit != 0, rest[1] == 0x80, int(rest[1])
	v.tag, rest = rest[0]&^constructedBit, rest[2:]
	if digits := size - 0x80; digits >= 0 {
		if digits > len(rest) || indefinite && !constructed {
			return v, errMalformed
		}
		size, rest = unsigned(rest[:digits]), rest[digits:]
	}
	if size > len(rest) {
		return v, errMalformed
	}
	body := rest
	if !indefinite {
		body, *data = rest[:size], rest[size:]
	}
	if !constructed {
		v.contents = body
		return v, nil
	}
	for indefinite || len(body) > 0 {
		if indefinite && len(body) >= 2 && body[0] == 0 && body[1] == 0 {
			*data = body[2:]
			break
		}
		part, err := r.read(&body, depth+1)
		if err != nil {
			return v, err
		}
		v.parts = append(v.parts, part)
	}
	return v, nil
}

// unsigned decodes a big-endian number. Numbers that are too large become math.MaxInt32.
func unsigned(digits []byte) (n int) {
	for _, digit := range digits {
		if n > math.MaxInt32>>8 {
			return math.MaxInt32
		}
		n = n<<8 | int(digit)
	}
	return n
}

// at returns the part at a path of indexes.
func (v value) at(path ...int) value {
	for _, i := range path {
		if i >= len(v.parts) {
			return value{}
		}
		v = v.parts[i]
	}
	return v
}

// bytes returns the contents of a string, which may be in several parts.
func (v value) bytes() []byte {
	if v.parts == nil {
		return v.contents
	}
	var all []byte
	for _, part := range v.parts {
		all = append(all, part.bytes()...)
	}
	return all
}

func (v value) number() int {
	if v.tag != tagInteger {
		return 0
	}
	return unsigned(v.contents)
}

// oid returns an object identifier in dotted form.
func (v value) oid() string {
	var id x509.OID
	if v.tag != tagOID || len(v.contents) > 64 || id.UnmarshalBinary(v.contents) != nil {
		return ""
	}
	return id.String()
}

// der encodes v with definite lengths.
func (v value) der() []byte {
	tag, body := v.tag, v.bytes()
	if v.parts != nil && v.tag != tagOctetString || v.tag == tagSequence {
		tag, body = tag|constructedBit, nil
		for _, part := range v.parts {
			body = append(body, part.der()...)
		}
	}
	if len(body) < 0x80 {
		return append([]byte{tag, byte(len(body))}, body...)
	}
	var digits []byte
	for n := len(body); n > 0; n >>= 8 {
		digits = append([]byte{byte(n)}, digits...)
	}
	return append(append([]byte{tag, 0x80 | byte(len(digits))}, digits...), body...)
}
