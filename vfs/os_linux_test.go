package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestSpaceIsCountedInFragments(t *testing.T) {
	for name, st := range map[string]unix.Statfs_t{
		"ext4":        {Bsize: 4096, Frsize: 4096, Blocks: 1000, Bavail: 10},
		"virtiofs":    {Bsize: 1 << 20, Frsize: 4096, Blocks: 1000, Bavail: 10},
		"no f_frsize": {Bsize: 4096, Blocks: 1000, Bavail: 10},
	} {
		if total, free := spaceOf(&st); total != 4096000 || free != 40960 {
			t.Errorf("%s: %d bytes, %d free; want 4096000, 40960", name, total, free)
		}
	}
}
