package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// offsetFetch returns committed offsets. Version 8 and later can query several groups; an older request is handled as a
// query for one group.
func (s *Server) offsetFetch(ctx context.Context, r *Request, w *wire.Response) error {
	req := new(kmsg.OffsetFetchRequest)
	if err := s.decodeInPlace(r, w, req); err != nil {
		return err
	}
	if r.Version < 8 {
		req.Groups = []kmsg.OffsetFetchRequestGroup{onlyGroup(req)}
	}
	req.Groups = mergeFetchedGroups(req.Groups)
	r.Account.Waiting(true)
	groups := make([]fetchedGroup, len(req.Groups))
	for i := range groups {
		groups[i] = s.fetchGroup(ctx, r, &req.Groups[i], req.RequireStable)
	}
	if err := s.reserveEncoded(r, w, fetchedGroupsSize(groups)); err != nil {
		return err
	}
	start, e := len(w.Buf), offsetFetchEncoder{r.Version, req.IsFlexible(), s.apis[r.Key].stats}
	w.Buf = e.appendResponse(w.Buf, groups)
	for i := range groups {
		groups[i].Release()
	}
	throttleEncoded(r, w.Buf[start:], 3)
	return nil
}

// onlyGroup converts a request of versions 0 to 7.
func onlyGroup(req *kmsg.OffsetFetchRequest) kmsg.OffsetFetchRequestGroup {
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = req.Group
	g.Topics = mapList(req.Topics, func(t kmsg.OffsetFetchRequestTopic) kmsg.OffsetFetchRequestGroupTopic {
		return kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions}
	})
	return g
}

// A fetchedGroup is one group of an OffsetFetch response.
type fetchedGroup struct {
	group.Fetched
	id        string
	errorCode int16
	failed    []unfetchedTopic // listed last, as in Kafka
}

// An unfetchedTopic is a requested topic whose partitions all have the same error.
type unfetchedTopic struct {
	*kmsg.OffsetFetchRequestGroupTopic
	errorCode int16
}

// fetchGroup returns the committed offsets of one group.
func (s *Server) fetchGroup(ctx context.Context, r *Request, req *kmsg.OffsetFetchRequestGroup, requireStable bool) fetchedGroup {
	if err := s.require(r, acl.Describe, acl.Group, req.Group); err != nil {
		return unfetchedGroup(r.Version, req, errcode.Of(err))
	}
	f := &group.FetchRequest{Group: req.Group, RequireStable: requireStable, MemberID: req.MemberID, Epoch: req.MemberEpoch}
	if req.Topics != nil {
		f.Topics = make([]group.TopicPartitions, 0, len(req.Topics))
	}
	img := s.Metadata()
	var failed []unfetchedTopic
	for i := range req.Topics {
		t := &req.Topics[i]
		name := t.Topic
		if r.Version >= 10 {
			known, missing := findTopic(img, true, "", t.TopicID)
			if known == nil {
				failed = append(failed, unfetchedTopic{t, missing})
				continue
			}
			name = known.Name
		}
		if !s.authorize(r, acl.Describe, acl.Topic, name) {
			failed = append(failed, unfetchedTopic{t, kerr.TopicAuthorizationFailed.Code})
			continue
		}
		f.Topics = append(f.Topics, group.TopicPartitions{Topic: name, ID: t.TopicID, Partitions: t.Partitions})
	}
	fetched, err := gather(r, func() (group.Fetched, error) { return s.Groups.Fetch(ctx, f) }, group.Fetched.Count)
	if err != nil {
		return unfetchedGroup(r.Version, req, errcode.OfGroup(err))
	}
	if req.Topics == nil {
		fetched.Topics = slices.DeleteFunc(fetched.Topics, func(t group.TopicOffsets) bool { return !s.canSeeTopic(r, t.Topic) })
	}
	return fetchedGroup{Fetched: fetched, id: req.Group, failed: failed}
}

// unfetchedGroup returns a group with an error. Versions 0 and 1 have no field for it, so they repeat it in every partition.
func unfetchedGroup(version int16, req *kmsg.OffsetFetchRequestGroup, code int16) fetchedGroup {
	g := fetchedGroup{id: req.Group, errorCode: code}
	if version < 2 {
		for i := range req.Topics {
			g.failed = append(g.failed, unfetchedTopic{&req.Topics[i], code})
		}
	}
	return g
}
