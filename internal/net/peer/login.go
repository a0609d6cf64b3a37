package peer

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
)

// loginResponseMax limits the size of responses before authentication has completed.
const loginResponseMax = 512 << 10

// ErrLogin matches the errors of Authenticate that concern the credentials, and not the connection.
var ErrLogin = errors.New("login failed")

// A loginError matches ErrLogin, without changing the text.
type loginError struct{ error }

func (e loginError) Unwrap() []error { return []error{ErrLogin, e.error} }

// A session is a connection whose SASL session expires (KIP-368). A Client reconnects instead of re-authenticating,
// which loses nothing because it has only one request in flight.
type session struct {
	net.Conn
	renewAt time.Time
}

// Authenticate performs SASL authentication on a new connection to address (host:port), and returns the connection to use from
// then on. It closes nc after an error.
func Authenticate(ctx context.Context, nc net.Conn, address string, mechanism sasl.Mechanism) (net.Conn, error) {
	c := &Client{o: Options{ResponseMax: loginResponseMax}, formatter: kmsg.NewRequestFormatter(), nc: nc, counted: nc, in: bufio.NewReaderSize(nc, 1<<10)}
	began := time.Now()
	lifetime, err := c.login(ctx, address, mechanism)
	switch {
	case err != nil:
		nc.Close()
		return nil, fmt.Errorf("%s: %w", mechanism.Name(), err)
	case lifetime > 0:
		return &session{nc, began.Add(lifetime / 100 * 85)}, nil
	}
	return nc, nil
}

func (c *Client) login(ctx context.Context, address string, mechanism sasl.Mechanism) (lifetime time.Duration, err error) {
	resp, err := c.roundTrip(ctx, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism.Name()})
	if err != nil {
		return 0, err
	}
	if result := resp.(*kmsg.SASLHandshakeResponse); result.ErrorCode != 0 {
		return 0, loginError{fmt.Errorf("the remote node rejected the SASL mechanism; it supports %q", result.SupportedMechanisms)}
	}
	exchange, token, err := mechanism.Authenticate(ctx, address)
	for done := false; err == nil && (!done || len(token) > 0); {
		if resp, err = c.roundTrip(ctx, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: token}); err != nil {
			return 0, err
		}
		result := resp.(*kmsg.SASLAuthenticateResponse)
		if result.ErrorCode != 0 {
			reason := *cmp.Or(result.ErrorMessage, new("no reason given"))
			return 0, loginError{fmt.Errorf("the remote node rejected the authentication: %q", reason)}
		}
		lifetime, token = time.Duration(result.SessionLifetimeMillis)*time.Millisecond, nil
		if !done {
			done, token, err = exchange.Challenge(result.SASLAuthBytes)
		}
	}
	if err != nil { // the mechanism has no token, or does not accept the other node's
		return 0, loginError{err}
	}
	return lifetime, nil
}
