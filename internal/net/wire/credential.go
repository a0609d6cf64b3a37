package wire

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/sessions"
)

// This file closes a connection when its credential ends. Package sessions decides when that is.

// drainTicks is how many seconds a connection may take to send its last responses, where it is allowed to.
const drainTicks = 5

// errCredentialEnded is not logged, because package sessions logs one line for all connections of a credential.
var errCredentialEnded = errors.New("the credential of the session has ended")

// A credential is a connection's membership in the group of the credential that has opened its session.
type credential struct {
	// Owned by the reading goroutine.
	group *sessions.Group // of the last authentication
	leave func()          // nil until the connection has joined a group

	// The reading goroutine stores changesUsers and then loads ended, and endCredential does the reverse. So a request
	// either does not begin, or endCredential knows its kind.
	changesUsers atomic.Bool // the last request can remove a credential
	ended        atomic.Bool
	closeAt      atomic.Int64 // the tick at which the reaper closes the socket; 0 if there is none
}

// joinGroup makes the connection end with the credential of its last authentication.
func (c *Conn) joinGroup() {
	c.leaveGroup()
	c.credential.leave = c.credential.group.Join(c.endCredential)
}

func (c *Conn) leaveGroup() {
	if c.credential.leave != nil {
		c.credential.leave()
	}
}

// beginRequest returns an error if the credential has ended. The client may have sent the request before that.
func (c *credential) beginRequest(key int16) error {
	k := kmsg.Key(key)
	changesUsers := k == kmsg.AlterUserSCRAMCredentials || k == kmsg.IncrementalAlterConfigs || k == kmsg.AlterConfigs
	if c.changesUsers.Load() != changesUsers {
		c.changesUsers.Store(changesUsers)
	}
	if c.ended.Load() {
		return errCredentialEnded
	}
	return nil
}

// endCredential makes the connection's goroutine close the connection, and begin no further request. It sets deadlines,
// because Close would block until that goroutine has stopped reading.
func (c *Conn) endCredential(reason sessions.Reason) {
	c.credential.ended.Store(true)
	past := time.Unix(1, 0)
	now := c.server.tick.Load()

	// After a rollout, the client may well have a valid password, and should not lose the response to a write.
	rolledOut := reason == sessions.Replaced
	// A user who removes its own credential could not find out afterwards whether that has succeeded.
	mayBeOwnChange := c.credential.changesUsers.Load()
	if rolledOut || mayBeOwnChange {
		c.credential.closeAt.Store(now + drainTicks)
		c.nc.SetReadDeadline(past)
		return
	}
	c.credential.closeAt.Store(now + 1)
	c.nc.SetDeadline(past) // before the request is canceled, so that its response cannot be sent
	c.cancel()
}

// reapCredential closes a connection that has outlasted its credential, such as one whose handler waits for a disk.
func (c *Conn) reapCredential(now int64) {
	if at := c.credential.closeAt.Load(); at != 0 && now >= at {
		c.nc.Close()
		c.cancel()
	}
}
