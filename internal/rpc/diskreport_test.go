package rpc

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
)

// A reportReceiver is a controller that serves one API and always gives the same response.
type reportReceiver struct {
	ActiveController
	api  kmsg.Key
	resp kmsg.AssignReplicasToDirsResponse
}

func (*reportReceiver) Leads() bool { return false }

func (r *reportReceiver) Request(context.Context, kmsg.Request, int16) (kmsg.Response, error) {
	return &r.resp, nil
}

func (r *reportReceiver) Served() []kmsg.ApiVersionsResponseApiKey {
	return []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(r.api)}}
}

func TestSendDiskReport(t *testing.T) {
	f := func(api kmsg.Key, code int16, tagged bool, want error) {
		t.Helper()
		r := &reportReceiver{api: api, resp: kmsg.AssignReplicasToDirsResponse{ErrorCode: code}}
		if tagged {
			r.resp.UnknownTags.Set(extension.SelfRepairTag, nil)
		}
		if err := SendDiskReport(t.Context(), r, 1, 1, new(selfrepair.Report)); !errors.Is(err, want) {
			t.Errorf("%+v: got %v, want %v", r, err, want)
		}
	}
	f(kmsg.AssignReplicasToDirs, 0, true, nil)
	f(kmsg.AssignReplicasToDirs, 0, false, ErrNoSelfRepair)
	f(kmsg.AssignReplicasToDirs, kerr.UnsupportedVersion.Code, false, ErrNoSelfRepair)
	f(kmsg.AssignReplicasToDirs, kerr.NotController.Code, false, kerr.NotController)
	f(kmsg.BrokerHeartbeat, 0, false, ErrNoSelfRepair)
}
