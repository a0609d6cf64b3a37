package web

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	offlineDirs = gauge("kafka_log_logmanager_offlinelogdirectorycount",
		"Log directories that are offline because they failed.")
	dirOffline = gauge("kafka_log_logmanager_logdirectoryoffline",
		"1 if the log directory is offline, otherwise 0.", "logdirectory")
	dirFree = gauge("gregor_log_directory_free_bytes",
		"Free space on the file system of a log directory.", "logdirectory")
	dirTotal = gauge("gregor_log_directory_total_bytes",
		"Size of the file system of a log directory.", "logdirectory")
	dirReserve = gauge("gregor_log_directory_reserve_bytes",
		"Free space below which appends are rejected (gregor.disk.reserve.bytes).", "logdirectory")
	dirFull = gauge("gregor_log_directory_full",
		"1 while appends are rejected because the disk is full.", "logdirectory")
	dirLogs  = gauge("gregor_log_directory_logs", "Open logs in a log directory.", "logdirectory")
	dirMoves = gauge("gregor_log_directory_moves",
		"Replicas that are being moved into a log directory from another one.", "logdirectory")
	dirMoveLag = gauge("gregor_log_directory_move_lag_records",
		"Records that remain to be copied for the replicas that are being moved into a log directory.", "logdirectory")

	remainingLogs = gauge("kafka_log_logmanager_remaininglogstorecover",
		"Logs in a log directory that remain to be loaded at startup.", "dir")
	remainingSegments = gauge("kafka_log_logmanager_remainingsegmentstorecover",
		"Segments that remain to be recovered, in the logs that have started loading.", "dir")
	loadingLogs     = gauge("gregor_loading_logs", "Logs found in a log directory at startup.", "logdirectory")
	loadingLogsDone = gauge("gregor_loading_logs_done",
		"Logs in a log directory that have finished loading.", "logdirectory")
	loadingBytes = gauge("gregor_loading_bytes",
		"Bytes to verify after an unclean shutdown, in the logs that have started loading.", "logdirectory")
	loadingBytesDone = gauge("gregor_loading_bytes_done",
		"Bytes verified so far after an unclean shutdown.", "logdirectory")
	loadingSecondsLeft = gauge("gregor_loading_seconds_left",
		"Estimated time until all logs are loaded; -1 while there is no estimate.")
	loadingSeconds = gauge("gregor_loading_seconds", "Time spent loading logs at startup.")
)

func writeDirs(w *metrics.Writer, dirs []logdir.Dir) {
	each := eachOf(w, dirs, func(d *logdir.Dir) []string { return []string{d.Path} })
	offline := 0
	for i := range dirs {
		if !dirs[i].Online {
			offline++
		}
	}
	w.Single(offlineDirs, int64(offline))
	each(dirOffline, func(d *logdir.Dir) int64 { return number(!d.Online) })
	each(dirLogs, func(d *logdir.Dir) int64 { return int64(len(d.Logs)) })
	each(dirMoves, func(d *logdir.Dir) int64 { return int64(len(d.Futures)) })
	each(dirMoveLag, func(d *logdir.Dir) (lag int64) {
		for _, f := range d.Futures {
			lag += f.Lag
		}
		return lag
	})
}

func writeSpace(w *metrics.Writer, spaces []logdir.Space) {
	each := eachOf(w, spaces, func(s *logdir.Space) []string { return []string{s.Path} })
	each(dirTotal, func(s *logdir.Space) int64 { return s.Total })
	each(dirFree, func(s *logdir.Space) int64 { return s.Free })
	each(dirReserve, func(s *logdir.Space) int64 { return s.Reserve })
	each(dirFull, func(s *logdir.Space) int64 { return number(s.Full) })
}

func writeLoading(w *metrics.Writer, p logdir.Progress) {
	each := eachOf(w, p.Dirs, func(d *logdir.DirProgress) []string { return []string{d.Path} })
	each(remainingLogs, func(d *logdir.DirProgress) int64 { return d.Logs - d.LogsDone })
	each(remainingSegments, func(d *logdir.DirProgress) int64 { return d.Segments - d.SegmentsDone })
	each(loadingLogs, func(d *logdir.DirProgress) int64 { return d.Logs })
	each(loadingLogsDone, func(d *logdir.DirProgress) int64 { return d.LogsDone })
	each(loadingBytes, func(d *logdir.DirProgress) int64 { return d.Bytes })
	each(loadingBytesDone, func(d *logdir.DirProgress) int64 { return d.BytesDone })
	left := p.Left.Seconds()
	if p.Left < 0 {
		left = -1
	}
	w.Begin(loadingSecondsLeft)
	w.Float(left)
	w.Begin(loadingSeconds)
	w.Float(p.Elapsed.Round(time.Microsecond).Seconds())
}

// number converts a boolean to a metric value, 1 or 0.
func number(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
