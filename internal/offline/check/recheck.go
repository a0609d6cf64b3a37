package check

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"
)

// attemptsMax is how many times a partition is checked if its files keep changing.
const attemptsMax = 4

// checkStable checks a partition, and repeats the check if it found corruption and the directory has changed, because a
// running broker appends, rolls, deletes and compacts between two reads. Only corruption that every attempt finds is
// reported. A directory that was deleted has no findings.
func (c *checkRun) checkStable(ctx context.Context, p *partition) error {
	was, err := c.listing(p.dir)
	if err == nil {
		err = p.check(ctx)
	}
	for range attemptsMax - 1 {
		isIntact := err == nil && !p.damaged() && !p.torn
		hasFailed := err != nil && !errors.Is(err, fs.ErrNotExist) // a broker may have deleted a listed file
		if isIntact || hasFailed {
			return err
		}
		is, listErr := c.stableFiles(ctx, p.dir, was)
		if errors.Is(listErr, fs.ErrNotExist) {
			p.collector.reset()
			return nil
		}
		if listErr != nil || maps.Equal(was, is) {
			return errors.Join(err, listErr) // with the same files, another attempt would find the same
		}
		again := p.again()
		err = again.check(ctx)
		p.torn = again.torn
		p.keep(again.collector)
		was = is
	}
	return err
}

// recentChange is how recently a file must have been modified to suggest that a broker is still writing to the
// directory.
const recentChange = 10 * time.Second

// stableFiles lists a directory once it differs from was or no broker appears to be changing it. It waits because a
// broker may block on the disk between two related files. The total wait of a check is limited by Options.Wait.
func (c *checkRun) stableFiles(
	ctx context.Context, dir string, was map[string]fileState,
) (map[string]fileState, error) {
	for {
		is, err := c.listing(dir)
		if err != nil || !maps.Equal(was, is) || c.waited.Load() >= int64(c.o.Wait) {
			return is, err
		}
		busy := false
		for _, f := range is {
			busy = busy || time.Since(f.modTime) < recentChange
		}
		if !busy {
			return is, nil
		}
		const step = 20 * time.Millisecond
		select {
		case <-ctx.Done():
			return is, ctx.Err()
		case <-time.After(step):
			c.waited.Add(int64(step))
		}
	}
}

// A fileState holds the attributes that reveal a change of a file.
type fileState struct {
	size    int64
	modTime time.Time
}

// listing returns the files of a directory.
func (c *checkRun) listing(dir string) (map[string]fileState, error) {
	entries, err := c.o.FS.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	m := make(map[string]fileState, len(entries))
	for _, e := range entries {
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		m[e.Name()] = fileState{info.Size(), info.ModTime()}
	}
	return m, nil
}

// again returns a new, unchecked partition for the same directory.
func (p *partition) again() *partition {
	q := newPartition(p.fs, p.dir, &collector{})
	q.dirContext = p.dirContext
	q.shallow = p.shallow
	q.read = p.read
	q.records = p.records
	return q
}

func (c *collector) damaged() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.droppedDamage || slices.ContainsFunc(c.findings, func(f Finding) bool { return f.Severity == Damage })
}

func (c *collector) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.findings = nil
	c.dropped = 0
	c.droppedDamage = false
}

// keep takes the notes of a later attempt, and keeps only the corruption that both attempts found.
func (c *collector) keep(again *collector) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := map[Finding]bool{}
	for _, f := range c.findings {
		before[f] = true
	}
	c.dropped = min(c.dropped, again.dropped)
	c.droppedDamage = c.droppedDamage && again.droppedDamage
	c.findings = slices.DeleteFunc(again.findings, func(f Finding) bool { return f.Severity == Damage && !before[f] })
}
