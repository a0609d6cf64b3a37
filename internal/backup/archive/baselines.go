package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// interruptedMax limits the interrupted backups whose objects a new one uses.
const interruptedMax = 2

func (w *Writer) series() Series {
	return Series{Scope: w.subject.Scope.digest(), HistoryID: w.subject.HistoryID}
}

// Continues reports whether a finished backup may be of the same cluster as the new one, and was asked for as much.
func (w *Writer) Continues(e *Entry) bool {
	own := w.series()
	_, hasOwnBackups := w.starts[own.HistoryID]
	return e.Series.includes(own) && (!hasOwnBackups || e.Series.sameHistory(own))
}

// loadEarlier sets the baselines and the earlier manifests from the list of all backups. It fails if one is of another cluster ID.
func (w *Writer) loadEarlier(ctx context.Context, list []*Entry) error {
	own := w.series()
	isKnownBaseline := func(e *Entry) bool {
		return e.Series.Scope != "" && e.Series.includes(own) && e.Series.HistoryID == own.HistoryID
	}
	if !slices.ContainsFunc(list, isKnownBaseline) { // the summaries of earlier releases have no series
		if err := w.r.readCoverage(ctx, finished(list), nil); err != nil {
			return err
		}
	}
	w.starts = historyStarts(finished(list))
	_, hasOwnBackups := w.starts[own.HistoryID]
	scopes := map[string]bool{} // of the baselines
	for _, e := range slices.Backward(list) {
		var m *Manifest
		var err error
		isOfOtherHistory := hasOwnBackups && !e.Series.sameHistory(own)
		switch {
		case w.Previous != nil || e.has(deletingSuffix):
		case e.State == Unfinished:
			if len(w.Earlier)-len(w.Baselines) < interruptedMax {
				m, err = w.r.load(ctx, e.ID, e.pending.key())
			}
		case !isOfOtherHistory && !scopes[e.Series.Scope]:
			if m, err = w.r.Load(ctx, e.ID); err == nil {
				w.addBaseline(e, m)
				scopes[e.Series.Scope], m = true, m.withOwnPartitions()
			}
		}
		isKeyRetired := errors.Is(err, ErrNoKey) && len(w.Baselines) > 0
		if IsLost(err) || isKeyRetired {
			w.Warnings, err = append(w.Warnings, err.Error()), nil
		}
		if err != nil {
			return err
		}
		if m != nil {
			e.ClusterID, w.Earlier = m.ClusterID, append(w.Earlier, m)
		}
		if e.ClusterID != "" && e.ClusterID != w.subject.ClusterID {
			return fmt.Errorf("%s holds backups of cluster %.100q, but this is cluster %.100q; choose another URL", w.r.URL(), e.ClusterID, w.subject.ClusterID)
		}
	}
	if w.Previous == nil && len(w.Baselines) > 0 {
		w.Previous = w.Baselines[0]
	}
	return nil
}

func (w *Writer) addBaseline(e *Entry, m *Manifest) {
	w.Baselines = append(w.Baselines, m)
	if w.Continues(e) {
		w.Previous = m
	}
}
