package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

// TestFetcherScripts runs the scripts in testdata/fetcher. They check a fetcher's decisions about its partitions, which
// are numbered from 0, and the requests that it sends. The commands are the methods of fetcherScript.
func TestFetcherScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/fetcher", func(t *testing.T, path string) {
		s := &fetcherScript{parts: map[int32]*fetchState{}}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			commands := map[string]func() string{
				"follow": s.follow, "end": s.end, "position": s.position, "request": s.request, "response": s.response, "session": s.sessionResponse, "fails": s.fails, "reset": s.reset,
			}
			f := commands[d.Cmd]
			if f == nil {
				t.Fatalf("%s: unknown command %q", d.Pos, d.Cmd)
			}
			s.script.d = d
			return f()
		})
	})
}

type fetcherScript struct {
	script  // for argument parsing
	parts   map[int32]*fetchState
	session clientSession
	last    LeaderFetch
}

func (s *fetcherScript) part() *fetchState { return s.parts[int32(s.num("p", 0))] }

// follow p=0 epoch=1 [latest=-1] [hw=0] [end=0]: start to follow with a log in the given state.
func (s *fetcherScript) follow() string {
	f := newFetchState(int32(s.num("epoch", 1)), int32(s.num("latest", -1)), &View{HW: s.num("hw", 0), End: s.num("end", 0)})
	s.parts[int32(s.num("p", 0))] = &f
	return f.String()
}

// end p=0: stop following the partition.
func (s *fetcherScript) end() string {
	delete(s.parts, int32(s.num("p", 0)))
	return ""
}

// position p=0 offset=5 epoch=1: set the position after an append or a truncation.
func (s *fetcherScript) position() string {
	s.part().phase = phaseFetching
	s.part().setPosition(s.num("offset", 0), int32(s.num("epoch", 1)))
	return s.part().String()
}

// request [now=0]: print the next fetch request.
func (s *fetcherScript) request() string {
	var requested []RequestedPartition
	for p, f := range s.parts {
		if f.isReady(s.num("now", 0)) {
			requested = append(requested, RequestedPartition{PartitionID: PartitionID{topicID(1), p}, Offset: f.Offset, LeaderEpoch: f.LeaderEpoch, LastEpoch: f.LastEpoch})
		}
	}
	var forgotten []PartitionID
	for id := range s.session.known {
		if f := s.parts[id.Index]; f == nil || !f.isReady(s.num("now", 0)) {
			forgotten = append(forgotten, id)
		}
	}
	s.session.next(requested, forgotten, &s.last)
	var b strings.Builder
	fmt.Fprintf(&b, "session %d epoch %d\n", s.last.SessionID, s.last.SessionEpoch)
	for _, a := range s.last.Partitions {
		fmt.Fprintf(&b, "%d: from %d in %d after %d\n", a.Index, a.Offset, a.LeaderEpoch, a.LastEpoch)
	}
	for _, p := range s.last.Forgotten {
		fmt.Fprintf(&b, "%d: forget\n", p.Index)
	}
	return b.String()
}

var scriptErrors = map[string]error{
	"": nil, "out-of-range": commitlog.ErrOffsetOutOfRange, "fenced": ErrFencedLeaderEpoch, "unknown-epoch": ErrUnknownLeaderEpoch,
	"not-leader": ErrNotLeaderOrFollower, "unknown-topic": ErrUnknownTopicOrPartition, "unknown-id": ErrUnknownTopicID, "inconsistent-id": ErrInconsistentTopicID,
	"offline": ErrOffline, "storage": commitlog.ErrStorage, "no-session": ErrSessionNotFound, "session-epoch": ErrSessionEpoch,
}

func (s *fetcherScript) err() error {
	text, _ := s.arg("err")
	err, ok := scriptErrors[text]
	if !ok {
		panic("unknown error " + text)
	}
	return err
}

// response p=0 [epoch=1] [offset=0] [err=fenced] [diverging=1]: print the step for a response.
func (s *fetcherScript) response() string {
	f := s.part()
	step := f.stepFor(int32(s.num("epoch", int64(f.LeaderEpoch))), s.num("offset", f.Offset), s.err(), s.num("diverging", 0) == 1)
	if step == stepFail {
		f.fail()
	}
	return []string{"ignore", "append", "truncate", "restart", "tiered start", "wait", "fail"}[step] + "\n"
}

// reset p=0 at=1000: reset the partition after an error.
func (s *fetcherScript) reset() string {
	s.part().reset(s.num("at", 0))
	return s.part().String()
}

// session id=7 [err=no-session] [parts=0,1]: the leader responds with these partitions.
func (s *fetcherScript) sessionResponse() string {
	a := &LeaderResponse{Err: s.err(), SessionID: int32(s.num("id", 0))}
	for _, p := range s.list("parts", nil) {
		a.Partitions = append(a.Partitions, ResponsePartition{PartitionID: PartitionID{topicID(1), p}})
	}
	return fmt.Sprintf("usable: %t, session %d epoch %d, the leader knows of %v\n", s.session.handleResponse(a), s.session.id, s.session.epoch, s.known())
}

// fails: the request gets no response.
func (s *fetcherScript) fails() string {
	s.session.failed()
	return fmt.Sprintf("session %d epoch %d\n", s.session.id, s.session.epoch)
}

func (s *fetcherScript) known() []int32 {
	list := []int32{}
	for id := range s.session.known {
		list = append(list, id.Index)
	}
	slices.Sort(list)
	return list
}

func (f *fetchState) String() string {
	return fmt.Sprintf("%s from %d in %d after %d until %d\n", []string{"new", "truncating", "fetching", "loading", "failed"}[f.phase], f.Offset, f.LeaderEpoch, f.LastEpoch, f.WaitUntilMs)
}
