package group

import (
	"hash/crc32"
	"slices"
	"time"
)

// An admin client resets offsets with the same request as a consumer that assigns its own partitions. This file tells
// them apart: such a consumer moves forward, commits again and again, and usually has a group without members.

// A Reset is the change of one offset by someone other than the group's consumers.
type Reset struct {
	Topic     string
	Partition int32
	From, To  int64 // From is -1 if there was no offset
}

const (
	// progressGap is the time within which a sender's next forward commit shows it to be a consumer.
	progressGap = time.Minute

	// skipsMax limits the forward commits that count as resets until a member commits again, because a consumer may
	// commit rarely.
	skipsMax = 5

	// rewindsMax limits the backward commits that count as resets in rewindsPeriod, because two consumers that share a
	// partition overwrite each other.
	rewindsMax    = 20
	rewindsPeriod = time.Hour
)

// outsiders describes the commits from outside a group since a member has last committed.
type outsiders struct {
	lastMs, periodMs int64 // of the last commit, and of the start of the current rewindsPeriod
	lastSender       uint32
	skips, rewinds   uint8
}

// resetsOf returns the offsets that a commit is about to change, if it counts as a reset.
func (g *group) resetsOf(r *CommitRequest, errs []error, nowMs int64) (resets []Reset) {
	if r.Generation >= 0 || r.Transaction != nil {
		g.outsiders = nil
		return nil
	}
	if !r.IsReset && !g.presumesReset(r, nowMs) {
		return nil
	}
	for i := range r.Offsets {
		c := &r.Offsets[i]
		if from := g.storedOffset(c); errs[i] == nil && from != c.Offset {
			resets = append(resets, Reset{c.Topic, c.Partition, from, c.Offset})
		}
	}
	return resets
}

// presumesReset judges the commit of an unknown sender, and remembers it.
func (g *group) presumesReset(r *CommitRequest, nowMs int64) bool {
	rewinds := slices.ContainsFunc(r.Offsets, func(c CommitOffset) bool { return c.Offset < g.storedOffset(&c) })
	hasHadMembers := g.kind() != typeClassic || !g.isSimple()
	if !rewinds && !hasHadMembers {
		return false
	}
	if g.outsiders == nil {
		g.outsiders = new(outsiders)
	}
	if rewinds {
		return g.outsiders.countRewind(nowMs)
	}
	return g.outsiders.countSkip(crc32.ChecksumIEEE([]byte(string(r.By.Principal)+" "+r.By.ClientID)), nowMs)
}

func (o *outsiders) countRewind(nowMs int64) (counts bool) {
	if nowMs-o.periodMs >= rewindsPeriod.Milliseconds() {
		o.periodMs = nowMs
		o.rewinds = 0
	}
	if o.rewinds == rewindsMax {
		return false
	}
	o.rewinds++
	return true
}

func (o *outsiders) countSkip(sender uint32, nowMs int64) (counts bool) {
	isProgress := sender == o.lastSender && nowMs-o.lastMs < progressGap.Milliseconds()
	o.lastSender = sender
	o.lastMs = nowMs
	if isProgress || o.skips == skipsMax {
		return false
	}
	o.skips++
	return true
}

// storedOffset returns the offset that c replaces, or -1.
func (g *group) storedOffset(c *CommitOffset) int64 {
	if stored := g.offsets.get(c.Topic, c.Partition); stored != nil {
		return stored.offset
	}
	return -1
}
