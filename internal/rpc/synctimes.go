package rpc

import (
	"context"
	"encoding/json"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// SyncTimes returns how long the recent syncs in the log directories of another broker took.
func (p *Peers) SyncTimes(ctx context.Context, broker int32) (map[uuid.UUID]time.Duration, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(extension.SyncTimesTag, nil)
	tags, err := p.clusterCall(ctx, broker, req)
	if err != nil {
		return nil, err
	}
	value, found := extension.Find(tags, extension.SyncTimesTag)
	if !found {
		return nil, errNoView
	}
	var byName map[string]time.Duration
	if err := json.Unmarshal(value, &byName); err != nil {
		return nil, err
	}
	times := map[uuid.UUID]time.Duration{}
	for name, took := range byName {
		dir, err := uuid.Parse(name)
		if err != nil {
			return nil, err
		}
		times[dir] = took
	}
	return times, nil
}

// EncodeSyncTimes returns the value of extension.SyncTimesTag in a response.
func EncodeSyncTimes(times map[uuid.UUID]time.Duration) ([]byte, error) {
	byName := map[string]time.Duration{}
	for dir, took := range times {
		byName[dir.String()] = took
	}
	return json.Marshal(byName)
}
