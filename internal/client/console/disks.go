package console

import (
	"fmt"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/timeseries"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// diskWarningTime is how soon a disk must be full for its forecast to be a warning.
const diskWarningTime = 24 * time.Hour

// fullNow is diskView.FullIn for a disk that is already full.
const fullNow = "full now"

// A diskView is the argument of the template "disk".
type diskView struct {
	admin.Disk
	Used    int64 // of the volume, or Unknown
	Percent float64
	Growth  string
	FullIn  string
	Basis   string // of the forecast, or why there is none
	Urgent  bool
	Chart   *chart
}

// Badge returns the status as a label.
func (v diskView) Badge() string { return strings.ToUpper(string(v.Status[:1])) + string(v.Status[1:]) }

func disksPage(r *request) (*page, error) {
	disks, incomplete, err := r.client.DescribeDisks(r.ctx)
	if err != nil {
		return nil, err
	}
	l, err := listing[admin.Disk]{noun: "log directories"}.apply(r, disks)
	if err != nil {
		return nil, err
	}
	v := struct {
		Notices []clusterNotice
		List    *list[admin.Disk]
		Disks   []diskView
	}{Notices: append(dirNotices(disks), diskNotices(disks)...), List: l}
	for _, d := range l.Rows {
		v.Disks = append(v.Disks, diskViewOf(*d))
	}
	p := &page{template: "disks", Title: "Disks", Data: l.Rows, View: v}
	p.note("Some log directories are missing", incomplete)
	return p, nil
}

// diskFigures returns the view of a disk without its chart.
func diskFigures(d admin.Disk) diskView {
	v := diskView{Disk: d, Used: admin.Unknown, Growth: unknown, FullIn: unknown}
	if d.Total > 0 && d.Free >= 0 {
		v.Used, v.Percent = d.Total-d.Free, percent(d.Total-d.Free, d.Total)
	}
	f := d.Forecast
	switch {
	case d.Status == admin.DirFull:
		v.FullIn, v.Urgent, v.Basis = fullNow, true, "The broker rejects appends until space is free."
		return v
	case d.Status == admin.DirStalled, d.Status == admin.DirUnknown:
		v.Basis = "No forecast while the directory is in this state."
		return v
	case f == nil:
		v.Basis = "No forecast: it needs the history that gregor brokers keep."
		return v
	}
	basis := diskTime(f.BasisSeconds)
	switch f.Trend {
	case timeseries.Growing:
		v.Growth, v.Basis = "+"+human.Bytes(int64(f.Growth*3600))+"/h", "Forecast from the peaks of the last "+basis+"."
		v.FullIn = "over a year"
		if f.FullInSeconds != timeseries.Unknown {
			v.FullIn, v.Urgent = "about "+diskTime(max(f.FullInSeconds, 60)), f.FullInSeconds < int64(diskWarningTime.Seconds())
		}
	case timeseries.Steady:
		v.Growth, v.Basis = "none", "No forecast: the use has not kept growing in the last "+basis+"."
	default:
		v.Basis = fmt.Sprintf("No forecast yet: it needs %s of history, and the broker has %s.", diskTime(int64(timeseries.ForecastBasisMin.Seconds())), basis)
	}
	if d.Free >= 0 && d.Free < d.TimeSeries.Reserve {
		v.FullIn, v.Urgent, v.Basis = fullNow, true, "The broker rejects appends, because less than "+human.Bytes(d.TimeSeries.Reserve)+" is free."
	}
	return v
}

// diskTime formats a time in one unit, because a forecast is not more exact.
func diskTime(seconds int64) string {
	switch minutes := seconds / 60; {
	case minutes < 120:
		return plural(minutes, "minute")
	case minutes < 48*60:
		return plural((minutes+30)/60, "hour")
	default:
		return plural((minutes+12*60)/(24*60), "day")
	}
}

func diskViewOf(d admin.Disk) diskView {
	v := diskFigures(d)
	h := d.TimeSeries
	if h == nil {
		return v
	}
	points := make([]chartPoint, len(h.Free))
	for i, free := range h.Free {
		end := d.Received.Add(time.Duration(i+2-len(h.Free))*h.Step() - time.Duration(h.AgeMs)*time.Millisecond)
		points[i] = chartPoint{end: end, length: h.Step(), values: []float64{timeseries.Unknown}}
		if free >= 0 {
			points[i].values[0] = float64(h.Total - free)
		}
		if end.After(d.Received) {
			points[i].end = d.Received
		}
	}
	v.Chart = new(chartSpec{title: "Use of the volume", unit: chartBytes(""), lines: []string{"Used"}}.draw(points, time.Now()))
	return v
}

// fullestDisk returns the disk with the largest share in use, or nil if none reports its size.
func fullestDisk(disks []admin.Disk) (fullest *diskView) {
	for _, d := range disks {
		if v := diskFigures(d); v.Used != admin.Unknown && (fullest == nil || v.Percent > fullest.Percent) {
			fullest = &v
		}
	}
	return fullest
}

// dirNotices returns a notice for each directory that has a problem now, also if it is on another page of the list.
func dirNotices(disks []admin.Disk) (list []clusterNotice) {
	dirs := make([]admin.LogDir, len(disks))
	for i, d := range disks {
		dirs[i] = d.LogDir
	}
	for _, f := range admin.DirFindings(dirs) {
		if f.Failure {
			list = append(list, clusterNoticeOf("bad", "Problem", f.Message))
		} else {
			list = append(list, clusterNoticeOf("warn", "Warning", f.Message))
		}
	}
	return list
}

// diskNotices returns a warning for each disk that will be full within diskWarningTime.
func diskNotices(disks []admin.Disk) (list []clusterNotice) {
	for _, d := range disks {
		if v := diskFigures(d); v.Urgent && v.FullIn != fullNow { // a full disk is one of the cluster's problems
			list = append(list, clusterNoticeOf("warn", "Warning", fmt.Sprintf("the disk of %s on broker %d will be full in %s if it grows as in the last %s: "+
				"enlarge it, lower the retention or move replicas", d.Path, d.Broker, v.FullIn, diskTime(d.Forecast.BasisSeconds))))
		}
	}
	return list
}
