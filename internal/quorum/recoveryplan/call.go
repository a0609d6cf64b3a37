package recoveryplan

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// A RejectedError is an error that the other node has returned.
type RejectedError string

func (e RejectedError) Error() string { return string(e) }

type response struct {
	Error  RejectedError `json:"error,omitempty"`
	Result any           `json:"result,omitempty"`
}

const (
	correlationID = 1
	responseMax   = 1 << 30
)

// Recover sends a Request on an authenticated connection to any listener of a node.
func Recover(ctx context.Context, nc net.Conn, r Request) (*Plan, error) {
	plan := new(Plan)
	if err := Call(ctx, nc, extension.RecoverKey, r, plan); err != nil {
		return nil, err
	}
	return plan, nil
}

// Call sends a Kafka request with a private API key and a JSON body, and decodes the response into result. It does not
// begin with ApiVersions, because a node that is starting does not serve that.
func Call(ctx context.Context, nc net.Conn, key int16, request, result any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })()
	var header [14]byte // size, key, version, correlation ID and an empty client ID
	binary.BigEndian.PutUint32(header[:], uint32(len(header)-4+len(body)))
	binary.BigEndian.PutUint16(header[4:], uint16(key))
	binary.BigEndian.PutUint32(header[8:], correlationID)
	_, err = nc.Write(append(header[:], body...))
	if err == nil {
		_, err = io.ReadFull(nc, header[:8])
	}
	size := binary.BigEndian.Uint32(header[:])
	switch {
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		// The hint below would mislead, because a node that does not know the request closes the connection.
		return errors.New("no response in time")
	case err != nil:
		return fmt.Errorf("no response (%w); the node may be Apache Kafka or an earlier version of gregor, or expect another security.protocol",
			cmp.Or(ctx.Err(), err))
	case size > responseMax || binary.BigEndian.Uint32(header[4:]) != correlationID:
		return errors.New("invalid response; check the address and security.protocol")
	}
	a := response{Result: result}
	err = json.NewDecoder(io.LimitReader(nc, int64(size)-4)).Decode(&a)
	if a.Error != "" {
		return a.Error
	}
	return err
}

// AppendResponse appends the body of the response to a Call.
func AppendResponse(b []byte, result any, rejection error) ([]byte, error) {
	a := response{Result: result}
	if rejection != nil {
		a = response{Error: RejectedError(rejection.Error())}
	}
	body, err := json.Marshal(a)
	return append(b, body...), err
}
