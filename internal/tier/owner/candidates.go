package owner

import (
	"context"
	"slices"
	"strings"
	"time"
)

// A candidate of another history freezes no owner. But if neither history has an owner, nothing shows which one is the
// copy, so the operator chooses.

// checkCandidates freezes a candidate because of those of other histories.
func (v *verifier) checkCandidates(context.Context) error {
	if v.own.Role != roleCandidate || hasCurrentOwner(&v.facts, v.peers) {
		return nil
	}
	for _, p := range v.peers {
		if p.Role != roleCandidate || !v.facts.lacks(p) || v.facts.registered(p) {
			continue
		}
		err := v.checkCandidate(p)
		if err != nil {
			v.news = true // the peer must not take this process for stopped
			return err
		}
	}
	return nil
}

func (v *verifier) checkCandidate(p *peer) error {
	// After a clean shutdown there is no wait, and the first copy to start is the owner.
	hasWaited := !v.promotion().IsZero() && !v.lookedAt.Before(v.promotion())
	switch {
	case p.Upload != upload{} && !v.listed.hasScanned(p):
		return frozen(diverged, "broker %d has uploaded to %s with metadata that this cluster lacks, %s", p.node, v.o.URL, divergedRemedy)
	case hasWaited && !p.Stopped && time.Since(p.changed) < Silence:
		return frozen(diverged, "this cluster and another one that uses %s were started from the same data directories; stop the copy", v.o.URL)
	}
	return nil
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
