package recoverer

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
)

// In Kafka, only a controller listener gives access to the metadata log, which holds credentials. A broker's listener
// may be open to clients, so a request there that copies or replaces the log must show that its sender has that access
// too. Each controller has a random key, which it reveals only to nodes. The coordinator signs the request with the
// keys of all surveyed controllers, and the receiver fetches the keys from the controllers that it knows itself.

// keyTimeout limits the wait for the controllers' keys.
const keyTimeout = reportTimeout / 2

// digest covers the receiver and all fields that need a signature, so that a signature is valid for no other request.
func (r *nodeRequest) digest(receiver int32) []byte {
	h := sha256.New()
	fmt.Fprintln(h, receiver, r.Copy)
	if o := r.Order; o != nil {
		fmt.Fprintf(h, "%q %d %t\n", o.ClusterID, o.Node, o.Snapshot == nil)
		h.Write(o.Snapshot)
	}
	return h.Sum(nil)
}

func signature(key string, digest []byte) []byte {
	h := hmac.New(sha256.New, []byte(key))
	h.Write(digest)
	return h.Sum(nil)
}

// signed returns a request with a signature for each surveyed controller.
func (s *survey) signed(r nodeRequest, receiver int32) nodeRequest {
	digest := r.digest(receiver)
	for _, report := range s.reports {
		if report.key != "" {
			r.Signatures = append(r.Signatures, signature(report.key, digest))
		}
	}
	return r
}

func (r *nodeRequest) isSigned(key string, digest []byte) bool {
	want := signature(key, digest)
	return slices.ContainsFunc(r.Signatures, func(got []byte) bool { return hmac.Equal(got, want) })
}

// verify returns an error unless a request is signed with the key of one of this node's controllers.
func (a *Agent) verify(ctx context.Context, r *nodeRequest) error {
	c, err := a.ReadCopy()
	if err != nil {
		return err
	}
	own := a.report(a.host.Log(), c)
	addresses := controllerAddresses(own.Peers)
	digest := r.digest(own.ID)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	keys := make(chan string)
	for _, address := range addresses {
		go func() { keys <- a.fetchKey(ctx, address) }()
	}
	var valid, responded bool
	// All results are read, even after a match, so that no goroutine stays blocked.
	for range addresses {
		key := <-keys
		responded = responded || key != ""
		// Anyone can sign with the empty key, which stands for a controller that has not responded.
		if key != "" && r.isSigned(key, digest) {
			valid = true
			cancel()
		}
	}
	switch {
	case valid:
		return nil
	case responded:
		return errors.New("the request for the metadata is not signed with a controller's key; repeat gregor cluster recover " +
			"through a node that can reach the controller listeners")
	}
	return fmt.Errorf("node %d cannot verify the request for its metadata, because none of its controllers %v responds; "+
		"start a controller at one of these addresses, or restart the node with the new addresses", own.ID, addresses)
}

// fetchKey returns "" if the controller does not respond.
func (a *Agent) fetchKey(ctx context.Context, address string) string {
	resp, err := a.request(ctx, &Peer{Address: address, Controller: true}, keyTimeout, nodeRequest{KeyOnly: true})
	if err != nil {
		return ""
	}
	return resp.Key
}

func controllerAddresses(peers []Peer) (addresses []string) {
	for _, p := range peers {
		if p.Controller && p.Address != "" && !slices.Contains(addresses, p.Address) {
			addresses = append(addresses, p.Address)
		}
	}
	return addresses
}
