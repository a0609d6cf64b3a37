package owner

import (
	"cmp"
	"context"
	"slices"
	"strings"
)

// A candidate of another history freezes no owner. But if neither history has an owner, nothing shows which one is the
// copy, so the operator chooses.

// checkCandidates freezes a candidate because of those of other histories. The freeze is stored, so that it does not end
// when the original is restarted.
func (v *verifier) checkCandidates(ctx context.Context) error {
	if v.own.Role != roleCandidate || hasCurrentOwner(&v.facts, v.peers) {
		return nil
	}
	v.catchUp(ctx, func() bool {
		return slices.ContainsFunc(v.peers, func(p *peer) bool { return v.contends(p) && v.facts.mayLag(p.Metadata) })
	})
	var result error
	for _, p := range v.peers {
		if !v.contends(p) {
			continue
		}
		result = roleDiverged.check(v.o.URL)
		if p.Role == roleDiverged || !v.facts.mayLag(p.Metadata) { // otherwise the peer may be in this cluster
			return cmp.Or(v.become(ctx, roleDiverged), result)
		}
		result = v.facts.lacking(p.Metadata, result)
	}
	return result
}

// contends reports whether a peer of another history has as good a right to the tier as this candidate. After a clean
// shutdown there is no wait, and the first copy to start or to upload has the better one.
func (v *verifier) contends(p *peer) bool {
	if !v.facts.lacks(p) || v.facts.registered(p) || v.listed.hasScanned(p) {
		return false
	}
	return p.Role == roleDiverged || p.Role == roleCandidate && (p.Upload != upload{} || !v.promotion().IsZero())
}

// hasCurrentOwner reports whether an owner has seen this cluster's current controller epoch.
func hasCurrentOwner(f *Facts, peers []*peer) bool {
	return slices.ContainsFunc(peers, func(p *peer) bool {
		return p.Role == roleOwner && p.intact() && p.Metadata.Epoch == f.Image.Epoch && !f.lacks(p)
	})
}

// scannedPrefix begins the names of the objects that mark the scans for a process's uploads.
func (s session) scannedPrefix() string { return "scanned." + s.incarnation.String() + "." }

// hasScanned reports whether an owner has recognized a peer as a copy.
func (l *listing) hasScanned(p *peer) bool {
	for name := range l.objects {
		if strings.HasPrefix(name, p.scannedPrefix()) {
			return true
		}
	}
	return false
}
