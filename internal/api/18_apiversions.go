package api

import (
	"context"
	"encoding/binary"
	"regexp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
)

const apiVersionsKey = int16(kmsg.ApiVersions)

// softwareName matches the client software names and versions that KIP-511 allows.
var softwareName = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

// apiVersions returns the supported APIs and features, and records the client's software name and version.
func (s *Server) apiVersions(_ context.Context, r *Request, req *kmsg.ApiVersionsRequest) (*kmsg.ApiVersionsResponse, error) {
	resp := kmsg.NewPtrApiVersionsResponse()
	if r.Version >= 3 {
		if !softwareName.MatchString(req.ClientSoftwareName) || !softwareName.MatchString(req.ClientSoftwareVersion) {
			resp.ErrorCode = kerr.InvalidRequest.Code
			return resp, nil
		}
		if resp.ErrorCode = s.misrouted(r.Version, req); resp.ErrorCode != 0 {
			return resp, nil
		}
		r.Conn.SetSoftware(wire.Software{Name: req.ClientSoftwareName, Version: req.ClientSoftwareVersion})
		if client := s.SilentNodes.NewClient(req.ClientSoftwareName, req.ClientSoftwareVersion); client != nil {
			stateOf(r).prompted = client
		}
	}
	resp.ApiKeys = s.advertised()
	s.addFeatures(resp, r.Version)
	_, fromNode := extension.Find(&req.UnknownTags, extension.HistorySummaryTag)
	if fromNode {
		resp.UnknownTags.Set(extension.HistorySummaryTag, s.Quorum.EncodedSummary())
	}
	return resp, nil
}

// advertised lists the API versions to advertise. A forwarded request reaches the active controller in the client's
// version, and the controller may run another release, so forwarded APIs are limited to the versions that it supports
// too. (Kafka method ApiVersionsResponse.intersectForwardableApis.)
func (s *Server) advertised() (list []kmsg.ApiVersionsResponseApiKey) {
	var theirs []kmsg.ApiVersionsResponseApiKey
	if !s.forControllers && !s.isActiveController() {
		theirs = s.Active.Served()
	}
	list = make([]kmsg.ApiVersionsResponseApiKey, 0, len(s.apis))
	for _, a := range s.apis {
		if a == nil || a.unlisted && !s.Telemetry.Configured() {
			continue
		}
		key := kmsg.ApiVersionsResponseApiKey{ApiKey: a.key.Int16(), MinVersion: a.min, MaxVersion: a.max}
		if a.route != forwarded || theirs == nil || narrow(&key, theirs) {
			list = append(list, key)
		}
	}
	return list
}

// narrow limits key to the versions that are also in theirs, and reports whether any remain.
func narrow(key *kmsg.ApiVersionsResponseApiKey, theirs []kmsg.ApiVersionsResponseApiKey) bool {
	for _, k := range theirs {
		if k.ApiKey == key.ApiKey {
			key.MinVersion, key.MaxVersion = max(key.MinVersion, k.MinVersion), min(key.MaxVersion, k.MaxVersion)
			return key.MinVersion <= key.MaxVersion
		}
	}
	return false
}

// misrouted checks that the client has reached the cluster and node that it expects (KIP-1242, version 5 and later). It
// returns 0 if they match or if the client names neither. Naming only one of the two is invalid.
func (s *Server) misrouted(version int16, req *kmsg.ApiVersionsRequest) int16 {
	if version < 5 {
		return 0
	}
	named := req.NodeID != -1
	switch {
	case (req.ClusterID != nil) != named:
		return kerr.InvalidRequest.Code
	case named && (*req.ClusterID != s.ClusterID || req.NodeID != s.NodeID):
		return kerr.RebootstrapRequired.Code
	}
	return 0
}

// addFeatures adds the supported and finalized features (KIP-584). It omits features that gregor does not support, even
// if a Kafka cluster has finalized them, because clients would use them.
func (s *Server) addFeatures(resp *kmsg.ApiVersionsResponse, version int16) {
	img := s.Metadata()
	resp.FinalizedFeaturesEpoch = max(img.Offset, 0) // the Java client ignores features with a negative epoch
	for _, f := range metadata.BrokerFeatures() {
		if f.MinSupportedVersion > 0 || version >= 4 { // older clients fail on a range that starts at 0 (KAFKA-17011)
			resp.SupportedFeatures = append(resp.SupportedFeatures,
				kmsg.ApiVersionsResponseSupportedFeature{Name: f.Name, MinVersion: f.MinSupportedVersion, MaxVersion: f.MaxSupportedVersion})
		}
		level := img.Feature(f.Name)
		if f.Name == metadata.KRaftVersion {
			level = s.Quorum.KRaftVersion()
		}
		if level > 0 {
			resp.FinalizedFeatures = append(resp.FinalizedFeatures, kmsg.ApiVersionsResponseFinalizedFeature{Name: f.Name, MinVersionLevel: level, MaxVersionLevel: level})
		}
	}
}

// apiVersionsTooNew responds to an ApiVersions request whose version is newer than any supported one. The client parses
// the response as version 0 and retries with the highest version listed in it (KIP-511).
func (s *Server) apiVersionsTooNew(a *api, w *wire.Response) {
	w.Buf = binary.BigEndian.AppendUint16(w.Buf, uint16(kerr.UnsupportedVersion.Code))
	w.Buf = binary.BigEndian.AppendUint32(w.Buf, 1)
	for _, v := range []int16{a.key.Int16(), a.min, a.max} {
		w.Buf = binary.BigEndian.AppendUint16(w.Buf, uint16(v))
	}
}
