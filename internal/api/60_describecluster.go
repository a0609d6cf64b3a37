package api

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// Endpoint types of DescribeCluster (KIP-919).
const (
	endpointsOfBrokers     = 1
	endpointsOfControllers = 2
)

// describeCluster lists the brokers like Metadata does, including fenced ones if the client requests them.
func (s *Server) describeCluster(ctx context.Context, r *Request, req *kmsg.DescribeClusterRequest) (*kmsg.DescribeClusterResponse, error) {
	resp := s.clusterOf(r, req, endpointsOfBrokers, "the request was sent to a broker listener, which supports only endpoint type 1 (brokers)")
	if resp.ErrorCode != 0 {
		return resp, nil
	}
	if complete, err := s.serveClusterCalls(ctx, r, req, resp); complete {
		return resp, err
	}
	img := s.Metadata()
	resp.ControllerID = s.controllerID(img)
	for _, b := range img.Brokers() {
		host, port, ok := endpoint(b, r.Listener)
		if !ok || b.Fenced && !req.IncludeFencedBrokers {
			continue
		}
		broker := kmsg.NewDescribeClusterResponseBroker()
		broker.NodeID, broker.Host, broker.Port, broker.Rack, broker.IsFenced = b.ID, host, port, b.Rack, b.Fenced
		resp.Brokers = append(resp.Brokers, broker)
	}
	return resp, nil
}

// describeControllers handles DescribeCluster on a controller listener. It lists the voters.
func (s *Server) describeControllers(ctx context.Context, r *Request, req *kmsg.DescribeClusterRequest) (*kmsg.DescribeClusterResponse, error) {
	resp := s.clusterOf(r, req, endpointsOfControllers, "the request was sent to a controller listener, which supports only endpoint type 2 (controllers)")
	if resp.ErrorCode != 0 {
		return resp, nil
	}
	resp.ControllerID = s.Quorum.Leader().ID
	for _, v := range s.Quorum.Voters() {
		if host, port, ok := quorum.SplitAddress(s.Quorum.AddressOn(r.Listener, v)); ok {
			resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: v.ID, Host: host, Port: int32(port)})
		}
	}
	_, err := s.serveClusterCalls(ctx, r, req, resp)
	return resp, err
}

// addHealth adds extension.HealthTag to the response if the request has it. The reasons name paths and topics, so they need the
// Describe permission on the cluster.
func (s *Server) addHealth(r *Request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	req.UnknownTags.Each(func(tag uint32, check []byte) {
		if tag != extension.HealthTag || s.Health == nil {
			return
		}
		state, reasons := s.Health(string(check) == "in-sync")
		if len(reasons) > 0 && !s.authorizeSilently(r, acl.Describe, acl.Cluster, acl.ClusterName) {
			reasons = []string{"the reasons are shown only with the Describe permission on the cluster"}
		}
		resp.UnknownTags.Set(extension.HealthTag, []byte(strings.Join(append([]string{state}, reasons...), "\n")))
	})
}

// clusterOf returns the common part of a DescribeCluster response, or an error response with the given message if the
// request is for another endpoint type than the listener serves.
func (s *Server) clusterOf(r *Request, req *kmsg.DescribeClusterRequest, endpointType int8, message string) *kmsg.DescribeClusterResponse {
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ControllerID = -1
	switch req.EndpointType { // defaults to brokers in version 0
	case endpointType:
		resp.ClusterID, resp.EndpointType = s.ClusterID, endpointType
		s.addHealth(r, req, resp)
		resp.ClusterAuthorizedOperations = s.authorizedOperations(r, req.IncludeClusterAuthorizedOperations, acl.Cluster, acl.ClusterName)
	case endpointsOfBrokers, endpointsOfControllers:
		resp.ErrorCode, resp.ErrorMessage = kerr.MismatchedEndpointType.Code, &message
	default:
		resp.ErrorCode, resp.ErrorMessage = kerr.UnsupportedEndpointType.Code, &message
	}
	return resp
}
