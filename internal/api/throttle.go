package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// This file charges requests to Request.Account, which is nil if no quotas are configured. (Kafka class
// RequestHandlerHelper.)

// mute mutes the connection for the throttle time, if there is one, and returns it as throttle_time_ms.
func mute(r *Request, throttleTime time.Duration) int32 {
	if throttleTime == 0 {
		return 0
	}
	r.Mute(throttleTime)
	return int32(throttleTime.Milliseconds())
}

// throttle charges a request and sets the throttle time in its response. It keeps a longer time that the controller has
// set.
func (s *Server) throttle(r *Request, resp kmsg.Response) {
	if r.Account == nil || s.isExempt(r) {
		return
	}
	throttleTime := r.Account.End()
	if t, ok := resp.(kmsg.ThrottleResponse); ok {
		ms, _ := t.Throttle()
		throttleTime = max(throttleTime, time.Duration(ms)*time.Millisecond)
	}
	ms := mute(r, throttleTime)
	if t, ok := resp.(kmsg.SetThrottleResponse); ok {
		t.SetThrottle(ms)
	}
}

// throttleForwarded is like throttle for the encoded response to a forwarded request.
func (s *Server) throttleForwarded(r *Request, body []byte) []byte {
	resp := kmsg.ResponseForKey(r.Key)
	resp.SetVersion(r.Version)
	if r.Account == nil || resp.ReadFrom(body) != nil {
		return body
	}
	s.throttle(r, resp)
	throttled, err := wire.AppendMessage(nil, resp)
	if err != nil { // the controller runs an earlier release, which encodes such a string
		return body
	}
	return throttled
}

// isExempt reports whether a request is an authorized inter-broker request. Those are never throttled.
func (s *Server) isExempt(r *Request) bool {
	return s.apis[r.Key].checkFor(r.Version).isInterBroker() && s.authorizeSilently(r, acl.ClusterAction, acl.Cluster, acl.ClusterName)
}

// withMutationQuota returns the context for a request that is subject to the controller mutation quota (KIP-599). In
// version strictSince and later, a request over quota is rejected instead of only throttled.
func withMutationQuota(ctx context.Context, r *Request, strictSince int16) context.Context {
	if r.Account == nil {
		return ctx
	}
	if r.Version >= strictSince {
		r.Account.BeStrict()
	}
	return controller.WithAccount(ctx, r.Account)
}

// throttle charges the Produce request and returns throttle_time_ms. With acks=0, only the byte rate quota applies.
func (p *produceWork) throttle() int32 {
	if p.r.Account == nil {
		return 0
	}
	throttleTime := p.r.Account.Produced(p.r.Size)
	if p.acks != 0 {
		throttleTime = max(throttleTime, p.r.Account.End())
	}
	return mute(p.r, throttleTime)
}

// The approximate sizes of the fixed part of a Fetch response, and of one partition without its records.
const fetchHeadSize, fetchPartitionSize = 16, 48

// throttle charges a consumer's fetch, and reports whether the records must be withheld because it is over quota.
func (f *fetchWork) throttle(r *Request) (withheld bool) {
	if r.Account == nil || f.follower.ID >= 0 {
		return false
	}
	records, others := 0, fetchHeadSize+fetchPartitionSize*max(len(f.returned)-len(f.refs), 0) // a full response includes idle partitions
	for _, p := range f.refs {
		if !f.incremental || p.Changed() {
			records, others = records+p.Result.Read.Slice.Size(), others+fetchPartitionSize
		}
	}
	for i := range f.old {
		records += f.old[i].size
	}
	throttleTime, send := r.Account.EndFetch(records, others)
	f.throttleMs = mute(r, throttleTime)
	return !send
}

// withhold removes all partitions from the response. An existing session continues as if nothing had been read, and a
// session that this request opened is closed.
func (f *fetchWork) withhold() {
	replica.Release(f.refs)
	for i := range f.old {
		if f.old[i].size > 0 {
			f.old[i].Release()
		}
	}
	if f.session != nil && !f.incremental {
		f.s.Sessions.Close(f.s.Sessions.Done(f.session))
		f.session = nil
	}
	clear(f.refs)
	clear(f.returned)
	f.refs, f.returned = f.refs[:0], f.returned[:0]
}
