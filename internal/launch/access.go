package launch

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/gregor-kafka/gregor/internal/storage/logdir"
)

// withAccessRemedy adds a remedy to the error of a startup that could not write its log directories, which is the usual
// problem with a container's volume. uid is negative on Windows.
func withAccessRemedy(err error, uid int) error {
	switch {
	case !errors.Is(err, logdir.ErrNoDirectory) || uid < 0:
		return err
	case errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w; mount a writable volume there, or set log.dirs (KAFKA_LOG_DIRS in a container) to a writable directory", err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf(`%w; gregor runs as user %d, so choose a directory that this user can write (--data or log.dirs), `+
			`create the directory if it is missing and run "chown -R %[2]d" on it (on the host, for a container's volume), `+
			`run gregor as the directory's owner (docker run --user), add the option uid=%[2]d to a tmpfs (docker run --tmpfs DIR:uid=%[2]d), `+
			`or set securityContext.fsGroup in Kubernetes`, err, uid)
	}
	return err
}
