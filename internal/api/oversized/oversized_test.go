package oversized

import (
	"encoding/binary"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEveryShapeHasAFrame(t *testing.T) {
	for key := range int16(kmsg.MaxKey) + 1 {
		req := kmsg.RequestForKey(key)
		if req == nil {
			continue
		}
		for _, s := range Shapes(key, req.MaxVersion()) {
			frame := s.Frame(kmsg.NewRequestFormatter(), Target{Topic: "t", Group: "g"}, 2, 40_000)
			if len(frame) < 4 || int(binary.BigEndian.Uint32(frame)) != len(frame)-4 {
				t.Errorf("%v: the frame has %d bytes", s, len(frame))
			}
		}
	}
}

func TestFrameCarriesLongString(t *testing.T) {
	const header = 15 // with a null client ID
	s := Shape{Key: int16(kmsg.DescribeGroups), Version: 6, Fill: Repeated, Long: ".Groups"}
	req := kmsg.DescribeGroupsRequest{Version: 6}
	err := req.ReadFrom(s.Frame(kmsg.NewRequestFormatter(), Target{}, 1, 1<<20)[header:])
	if err != nil || len(req.Groups) != 1 || len(req.Groups[0]) != 1<<20 {
		t.Errorf("got %d groups and %v", len(req.Groups), err)
	}
}
