package admin

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// A DirStatus says whether a log directory works.
type DirStatus string

// The statuses of a log directory. Apache Kafka reports neither slow, full nor stalled disks.
const (
	DirOnline  DirStatus = "online"
	DirSlow    DirStatus = "slow"
	DirUnknown DirStatus = "unknown" // the broker has not taken it offline, but does not confirm that it works
	DirFull    DirStatus = "full"
	DirStalled DirStatus = "stalled"
	DirOffline DirStatus = "offline"
)

// Failed reports whether the replicas in a directory cannot be written.
func (s DirStatus) Failed() bool { return s == DirFull || s == DirStalled || s == DirOffline }

// A dirDiagnosis has what one DescribeLogDirs response says about the health of a broker's directories. The error code of a
// directory alone is not enough, because a directory stays online while its disk is full or stalled.
type dirDiagnosis struct {
	ofDir       map[string]map[problem.Code]string // by path
	ofBroker    []string                           // see LogDir.BrokerProblems
	undecodable error
}

func diagnoseDirs(broker int32, resp *kmsg.DescribeLogDirsResponse) dirDiagnosis {
	problems, err := problemsIn(broker, resp)
	d := dirDiagnosis{ofDir: map[string]map[problem.Code]string{}, undecodable: err}
	for _, p := range problems {
		switch r := p.reported; {
		case r.Dir != "":
			if d.ofDir[r.Dir] == nil {
				d.ofDir[r.Dir] = map[problem.Code]string{}
			}
			d.ofDir[r.Dir][r.Code] = r.String()
		case r.Kind == problem.Disk, r.Kind == problem.OfflineReplicas:
			d.ofBroker = append(d.ofBroker, p.Message)
		}
	}
	return d
}

// status returns the worst status that applies to a directory, and the reason unless it is DirOnline.
func (d dirDiagnosis) status(dir *kmsg.DescribeLogDirsResponseDir) (_ DirStatus, reason string) {
	reported := d.ofDir[dir.Dir]
	switch {
	case reported[problem.DiskOffline] != "":
		return DirOffline, reported[problem.DiskOffline]
	case dir.ErrorCode != 0:
		return DirOffline, fmt.Sprintf("log directory %s is offline: %s; %s", dir.Dir, kerr.TypedErrorForCode(dir.ErrorCode).Message, offlineDirRemedy)
	case reported[problem.DiskStalled] != "":
		return DirStalled, reported[problem.DiskStalled]
	case reported[problem.DiskFull] != "":
		return DirFull, reported[problem.DiskFull]
	case reported[problem.DiskUnreadable] != "":
		return DirUnknown, reported[problem.DiskUnreadable]
	case d.undecodable != nil:
		return DirUnknown, fmt.Sprintf("the state of log directory %s is unknown: %v", dir.Dir, d.undecodable)
	case reported[problem.DiskSlow] != "":
		return DirSlow, reported[problem.DiskSlow]
	}
	return DirOnline, ""
}

// A DirFinding is a sentence about a log directory that is not DirOnline, or about a problem of its broker's storage.
type DirFinding struct {
	Message string
	Failure bool // some writes fail
}

// DirFindings returns the findings of the directories, each once.
func DirFindings(dirs []LogDir) (list []DirFinding) {
	for i, d := range dirs {
		if d.Reason != "" {
			list = append(list, DirFinding{fmt.Sprintf("broker %d: %s", d.Broker, d.Reason), d.Status.Failed()})
		}
		if lastOfBroker := i == len(dirs)-1 || dirs[i+1].Broker != d.Broker; lastOfBroker {
			for _, message := range d.BrokerProblems {
				list = append(list, DirFinding{message, true})
			}
		}
	}
	return list
}
