package group

import (
	"errors"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
)

// enter adds a member to the consumer group g.
func (p *placesTest) enter(member string) {
	p.beat(&HeartbeatRequest{Group: "g", MemberID: member, Topics: []string{"t"}, RebalanceTimeout: new(time.Minute), Owned: consumer.Assignment{}})
}

func (p *placesTest) exit(member string) {
	p.beat(&HeartbeatRequest{Group: "g", MemberID: member, Epoch: -1})
}

func (p *placesTest) beat(r *HeartbeatRequest) {
	p.step(func(step *coordinator.Step) {
		p.shard.ConsumerHeartbeat(step, r, func(response HeartbeatResponse) {
			if response.Err != nil {
				p.t.Fatal(response.Err)
			}
		})
	})
}

// enterStatic starts or restarts the only member of the classic group g.
func (p *placesTest) enterStatic() {
	join := &JoinRequest{
		Group: "g", InstanceID: new("i"), SessionTimeout: time.Minute, RebalanceTimeout: time.Minute,
		ProtocolType: consumerType, Protocols: []Protocol{{Name: "range", Metadata: subscriptionTo("t")}},
	}
	var joined *JoinResponse
	p.step(func(step *coordinator.Step) { p.shard.Join(step, join, func(r *JoinResponse) { joined = r }) })
	p.advance(p.cfg.InitialRebalanceDelay)
	sync := &SyncRequest{Group: "g", MemberID: joined.MemberID, InstanceID: join.InstanceID, Generation: joined.Generation}
	p.step(func(step *coordinator.Step) {
		p.shard.Sync(step, sync, func(r *SyncResponse) {
			if r.Err != nil {
				p.t.Fatal(r.Err)
			}
		})
	})
}

func TestMemberOffsetEndsWithItsMembers(t *testing.T) {
	f := func(name string, lapse func(*placesTest)) {
		t.Run(name, func(t *testing.T) {
			p := newPlacesTest(t)
			lapse(p)
			p.want("g", "- - - -")
			p.advance(writeRetryBackoff)
			if n := p.shard.groups["g"].offsets.count(); n > 0 {
				t.Errorf("%d offsets are still stored", n)
			}
			p.wantAlways("g", "- - - -")
			p.enterAgain()
			p.wantAlways("g", "- - - -")
		})
	}
	begin := func(p *placesTest) {
		p.enter("a")
		p.add()
		p.wantAlways("g", "- - start -")
	}
	f("member leaves", func(p *placesTest) {
		begin(p)
		p.exit("a")
	})
	f("session expires", func(p *placesTest) {
		begin(p)
		p.advance(time.Minute)
	})
	f("failed deletion", func(p *placesTest) {
		begin(p)
		p.exit("a")
		p.failAs = errors.New("disk failure")
	})
	f("failover before the deletion", func(p *placesTest) {
		begin(p)
		p.exit("a")
		p.restart()
	})
	f("rolling restart", func(p *placesTest) {
		p.enter("b")
		begin(p)
		p.exit("a")
		p.enter("c")
		p.advance(0)
		p.wantAlways("g", "- - start -")
		p.exit("b")
	})
	f("static member restarts", func(p *placesTest) {
		p.enterStatic()
		p.add()
		p.wantAlways("g", "- - start -")
		p.enterStatic()
	})
}

// enterAgain starts a new member of the type that the group g has.
func (p *placesTest) enterAgain() {
	if p.shard.groups["g"].kind() == typeClassic {
		p.enterStatic()
		return
	}
	p.enter("next")
}

func TestEachAdditionHasItsOwnMembers(t *testing.T) {
	p := newPlacesTest(t)
	p.enter("a")
	p.add()
	p.enter("b")
	p.add()
	p.wantAlways("g", "- - start start")
	p.exit("a")
	p.wantAlways("g", "- - - start")
	p.exit("b")
	p.wantAlways("g", "- - - -")
}

func TestCommitKeepsAMemberOffset(t *testing.T) {
	for topic, want := range map[string]string{"t": "5 - start -", "other": "- - start -"} {
		p := newPlacesTest(t)
		p.grow("other", 1)
		p.enter("a")
		p.add()
		if saved := p.shard.backup(); saved != nil {
			t.Errorf("a backup has the member offset: %v", saved)
		}
		commit := &CommitRequest{
			Group: "g", MemberID: "a", Generation: membershipOf[*consumerGroup](p.shard.groups["g"]).Member("a").Epoch, KnowsEpochs: true,
			RetentionMs: -1, Offsets: []CommitOffset{{Topic: topic, TopicID: idOf(topic), Offset: 5}},
		}
		p.step(func(step *coordinator.Step) { p.shard.Commit(step, commit, func([]error, error) {}) })
		p.exit("a")
		p.advance(0)
		p.wantAlways("g", want)
	}
}

func TestStreamsGroupReadsAnAddedPartition(t *testing.T) {
	for _, noticed := range []bool{true, false} {
		p := newPlacesTest(t)
		beat := func(h streams.Heartbeat) (epoch int32) {
			p.step(func(step *coordinator.Step) {
				p.shard.StreamsHeartbeat(step, &StreamsRequest{Group: "g", Heartbeat: h}, func(r StreamsResponse) {
					if r.Err != nil {
						t.Fatal(r.Err)
					}
					if r.Member != nil {
						epoch = r.Member.Epoch
					}
				})
			})
			return epoch
		}
		topology := streams.NewTopology(0, []streams.Subtopology{{ID: "0", Sources: []string{"t"}}})
		epoch := beat(streams.Heartbeat{MemberID: "a", ProcessID: new("p"), RebalanceTimeout: new(time.Minute), Topology: topology})
		p.advance(5 * time.Second) // the initial delay
		beat(streams.Heartbeat{MemberID: "a", Epoch: epoch})
		if noticed {
			p.add()
		} else {
			p.addUnnoticed()
			p.reload()
		}
		p.wantAlways("g", "- - start -")
		beat(streams.Heartbeat{MemberID: "a", Epoch: -1})
		p.wantAlways("g", "- - - -")
	}
}
