package admin

import "context"

// GraceAdvice says how to undo a change that was made, or returns "" if it deletes nothing or the cluster has no grace
// period. That is only a hint, so it ignores errors.
func (c *Client) GraceAdvice(ctx context.Context, f *Forecast) string {
	if !f.MayExpire() && !f.MayCompact() {
		return ""
	}
	if l, err := c.ListDeletedRecords(ctx); err != nil || l.Disabled != "" {
		return ""
	}
	if !f.MayExpire() {
		return "compaction waits for the grace period, by default one hour; until then, setting the former configs undoes the change"
	}
	var names []string
	for _, t := range f.Topics {
		if t.Expired != 0 {
			names = append(names, t.Topic)
		}
	}
	name := "TOPIC"
	if len(names) == 1 && f.Incomplete == nil {
		name = names[0]
	}
	return `"gregor topics undelete-records ` + name + `" brings the records back during the grace period, by default one hour, unless disk space is short`
}
