package group

import "slices"

// A Reset is the change of one offset by someone other than the group's consumers.
type Reset struct {
	Topic     string
	Partition int32
	From, To  int64 // From is -1 if there was no offset
}

// presumedResetsMax is the number of presumed resets in a row after which the sender is taken for a consumer.
const presumedResetsMax = 20

// resetsOf returns the offsets that a commit is about to change, if it counts as a reset.
//
// An admin client sends the same request as a consumer that assigns its own partitions. But such a consumer moves
// forward, in a group that has never had members. So an unknown sender's commit is presumed to be a reset if it does
// anything else.
func (g *group) resetsOf(r *CommitRequest, errs []error) (resets []Reset) {
	if r.Generation >= 0 || r.Transaction != nil {
		g.presumedResets = 0
		return nil
	}
	if !r.IsReset && !g.presumesReset(r) {
		return nil
	}
	for i := range r.Offsets {
		c := &r.Offsets[i]
		if from := g.storedOffset(c); errs[i] == nil && from != c.Offset {
			resets = append(resets, Reset{c.Topic, c.Partition, from, c.Offset})
		}
	}
	if !r.IsReset && resets != nil {
		g.presumedResets++
	}
	return resets
}

func (g *group) presumesReset(r *CommitRequest) bool {
	if g.presumedResets >= presumedResetsMax {
		return false
	}
	hasHadMembers := g.kind() != typeClassic || !g.isSimple()
	movesBack := func(c CommitOffset) bool { return c.Offset < g.storedOffset(&c) }
	return hasHadMembers || slices.ContainsFunc(r.Offsets, movesBack)
}

// storedOffset returns the offset that c replaces, or -1.
func (g *group) storedOffset(c *CommitOffset) int64 {
	if stored := g.offsets.get(c.Topic, c.Partition); stored != nil {
		return stored.offset
	}
	return -1
}
