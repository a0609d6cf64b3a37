package check

import (
	"slices"
)

// checkLeftAlone checks gregor-left-alone, which lists the partitions that the broker skipped at startup. It has the
// format of an offset checkpoint, with 0 instead of the offset for a clean log and 1 for an unclean one.
func (c *checkRun) checkLeftAlone(path string, found *collector) error {
	list, ok, err := c.offsetsIn(path, found)
	if !ok {
		return err
	}
	var names []string
	for p, clean := range list {
		if clean != 0 && clean != 1 {
			found.damage(path, -1, -1, "corrupt entry: %v is %d, want 0 or 1", p, clean)
		}
		names = append(names, p.String())
	}
	if len(names) > 0 {
		slices.Sort(names)
		found.note(path, -1, -1,
			"partitions that the broker skips and does not serve, because they are not in the cluster metadata: %s",
			nameSome(names))
	}
	return nil
}
