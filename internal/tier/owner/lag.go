package owner

import (
	"errors"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
)

// A broker that is cut off from the controller can still read the tier, where the other brokers record newer metadata. For a few
// seconds, that looks like a rollback. Both freeze the tier, but only a rollback needs an operator.

// lagMax is how long a broker waits for metadata before it reports a rollback. With the default timeouts, a broker knows sooner
// that it is cut off.
const lagMax = 10 * time.Second

// lacking returns a freeze that was caused by a missing point of the metadata log, and records whether that point may still arrive.
func (f *Facts) lacking(p metalog.Point, err error) error {
	if fr, ok := errors.AsType[*freeze](err); ok {
		fr.mayLag = !f.Standalone && f.mayLag(p)
	}
	return err
}

// allowForLag replaces a freeze that a delay could explain, until it has lasted for lagMax and the broker has a controller.
func (r *runner) allowForLag(err error) error {
	old := r.status.Load()
	fr, ok := errors.AsType[*freeze](err)
	waited := causeOf(old.err) == lagging && time.Since(old.since) >= lagMax && r.v.facts.Member
	if !ok || !fr.mayLag || waited || causeOf(old.err) == diverged {
		return err
	}
	return frozen(lagging, "%s was used with metadata that this broker has not received; it reports a rollback if that metadata does not arrive", r.o.URL)
}
