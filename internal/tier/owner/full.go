package owner

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"
)

// A full store rejects the presence without which a broker is no owner, and only deletions make room. All other checks are
// reads, and still apply. The presence is needed only to tell a copy of a cluster from its running original.

// deletionToken returns the value of ClaimKey with which an operator states that the cluster is no copy. It fits all
// brokers, but no later copy, because that elects its own controller.
func (f *Facts) deletionToken() string {
	sum := sha256.Sum256(fmt.Append(nil, "delete ", f.identity().name(), " ", f.Image.Epoch))
	return fmt.Sprintf("%x", sum[:6])
}

// mayDeleteUnannounced reports whether a broker that cannot write its presence is known to be in the owning cluster,
// because an owner has seen the current controller epoch, or because the operator says so.
func mayDeleteUnannounced(f *Facts, peers []*peer) bool {
	if !f.Member || slices.ContainsFunc(peers, (*peer).running) {
		return false
	}
	return f.Claim == f.deletionToken() || hasCurrentOwner(f, peers)
}

// writeFailed returns the result of a check that has verified the place, and has then failed to write the presence.
func (v *verifier) writeFailed(ctx context.Context, failure error) error {
	if !v.proved && !hasOwner(v.peers) {
		return failure // there is nothing to delete
	}
	err := v.look(ctx) // the write may have taken longer than a listing is valid
	if err == nil {
		err = v.checkRivals(ctx)
	}
	if err != nil {
		return err
	}
	text := fmt.Sprintf("this broker cannot write to %s: %v; make room or permit writes", v.o.URL, failure)
	if mayDeleteUnannounced(&v.facts, v.peers) {
		return frozen(deletesOnly, "%s; retention and topic deletions still delete objects", text)
	}
	return frozen(unwritable, "%s; to let retention and topic deletions make room, and only if this cluster is not a copy of another, "+
		"run: gregor configs set cluster %s=%s", text, ClaimKey, v.facts.deletionToken())
}

// restartWatch follows a failed request. The silence of a peer shows nothing while the store may reject its writes too.
func (v *verifier) restartWatch() {
	for _, p := range v.peers {
		if p.watched() {
			p.silentSince = time.Now()
		}
	}
}
