package launch

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/logdir"
)

func TestAccessRemedy(t *testing.T) {
	offline := func(cause error) error { return fmt.Errorf("%w: %w", logdir.ErrNoDirectory, cause) }
	for _, c := range []struct {
		err    error
		uid    int
		remedy string
	}{
		{offline(fs.ErrPermission), 1000, "chown -R 1000"},
		{offline(&fs.PathError{Op: "mkdir", Path: "/var/lib/gregor", Err: syscall.EACCES}), 1000, "create the directory"},
		{offline(fs.ErrPermission), 1000, "--data or log.dirs"},
		{offline(fs.ErrPermission), 1000, "--tmpfs DIR:uid=1000"},
		{offline(syscall.EROFS), 1000, "mount a writable volume"},
		{offline(fs.ErrPermission), -1, ""},
		{offline(syscall.EIO), 1000, ""},
		{fs.ErrPermission, 1000, ""}, // such as a privileged port
		{nil, 1000, ""},
	} {
		got := withAccessRemedy(c.err, c.uid)
		if c.remedy == "" && got != c.err || c.remedy != "" && (!errors.Is(got, c.err) || !strings.Contains(got.Error(), c.remedy)) {
			t.Errorf("%v as user %d: got %v, want the remedy %q", c.err, c.uid, got, c.remedy)
		}
	}
}
