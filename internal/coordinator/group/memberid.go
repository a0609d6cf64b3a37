package group

import (
	"encoding/binary"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"
	rfcuuid "uuid"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// newID returns a UUID of version 7, which starts with the time, in the notation of Kafka's member IDs.
func newID(random io.Reader, now time.Time) string {
	u := uuid.From(random)
	binary.BigEndian.PutUint64(u[:], uint64(now.UnixMilli())<<16|0x7000|uint64(u[7]))
	return rfcuuid.UUID(u).String()
}

// newMemberID generates a member ID that starts with name, which is the client ID or the instance ID.
func (s *Shard) newMemberID(name string) string { return memberIDPrefix(name) + s.newID() }

func memberIDPrefix(name string) string { return fmt.Sprintf("%.1000s-", name) }

// idTime matches the result of newID at the end of a member ID, and captures its time, which sorts as text.
var idTime = regexp.MustCompile(`([0-9a-f]{8}-[0-9a-f]{4})-7[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}$`)

// errOtherMemberID returns the error for a static classic member whose instance ID belongs to the member ID owner.
//
// The sender has usually been replaced, and must stop. But a member that restarts during a rebalance gets its ID before
// that is written, so the next coordinator may load the predecessor. The later ID then only has to join again.
func errOtherMemberID(instanceID, sender, owner string) error {
	senderTime := idTime.FindStringSubmatch(sender)
	ownerTime := idTime.FindStringSubmatch(owner)
	isLater := senderTime != nil && ownerTime != nil && senderTime[1] > ownerTime[1]
	if isLater && strings.HasPrefix(sender, memberIDPrefix(instanceID)) {
		return ErrUnknownMemberID
	}
	return ErrFencedInstanceID
}
