package consumer

import (
	"testing"
	"time"
)

func classicMember(id string, assigned, reported Assignment, protocols ...string) ClassicMember {
	m := ClassicMember{id, &Metadata{Topics: []string{"t0"}, Classic: &Classic{SessionTimeout: time.Minute}}, assigned, reported}
	for _, name := range protocols {
		m.Classic.Protocols = append(m.Classic.Protocols, Protocol{name, []byte{1}})
	}
	return m
}

// upgrade converts a classic group because of the join of member n, whose pattern does not bump the epoch by itself.
func (f *fixture) upgrade(generation int32, members ...ClassicMember) {
	f.t.Helper()
	f.change(func(c *Change) {
		c.AddClassicMembers(generation, members)
		c.Heartbeat(NewMember("n"), Metadata{Pattern: "unresolved"}, Assignment{})
	})
}

func TestUpgradeFromClassicGroup(t *testing.T) {
	f := newFixture(t, 3)
	f.upgrade(9, classicMember("a", ofT0(0, 1), nil, "range", "sticky", "sticky"), classicMember("b", ofT0(2), nil, "range"))
	f.wantEpochs(10, 10)
	f.wantMember("a", "9 Stable t0[0 1]")
	f.acknowledge("a")
	f.wantMember("a", "10 Stable t0[0 1]")

	supports := func() [2]bool {
		return [2]bool{f.SupportsAny([]Protocol{{Name: "other"}, {Name: "range"}}), f.SupportsAny([]Protocol{{Name: "sticky"}})}
	}
	f.want("classic members", f.ClassicSize(), 2)
	f.want("support for range and sticky", supports(), [2]bool{true, false})
	f.send("b", nil, func(m *Metadata) { m.Classic = nil })
	f.want("classic members after b switched protocols", f.ClassicSize(), 1)
	f.want("support for range and sticky after b switched protocols", supports(), [2]bool{true, true})
}

// A classic group in its first rebalance has generation 0, which members must not get as an epoch because it means a join.
func TestUpgradeAtGenerationZero(t *testing.T) {
	f := newFixture(t, 1)
	f.upgrade(0, classicMember("a", nil, nil, "range"))
	f.wantMember("n", "1 Stable none")
}

// Each partition gets one holder, also if the leader has assigned it twice or several members report it.
func TestUpgradeWithOverlappingClaims(t *testing.T) {
	f := newFixture(t, 4)
	f.upgrade(9, classicMember("a", ofT0(0), ofT0(0, 1, 2), "range"), classicMember("b", ofT0(0, 1), ofT0(2, 3), "range"))
	f.wantMember("a", "9 Unrevoked t0[0] revoking t0[2]")
	f.wantMember("b", "9 Unrevoked t0[1] revoking t0[3]")
}

// The last assignment may have partitions that the topic has not, or lack some.
func TestUpgradeAfterTopicChange(t *testing.T) {
	f := newFixture(t, 2)
	f.upgrade(9, classicMember("a", ofT0(-1, 0, 5), nil, "range"))
	f.converge()
	f.wantMember("a", "10 Stable t0[0 1]")
}
