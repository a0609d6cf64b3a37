//go:build unix && !linux

package vfs

import "golang.org/x/sys/unix"

// blockUnit returns the unit of the block counts, which is f_bsize on macOS and the BSDs.
func blockUnit(st *unix.Statfs_t) int64 { return int64(st.Bsize) }

// dropCache does nothing, because these systems have no common call for it.
func dropCache(int) {}

// paceSync needs sync_file_range, which only Linux has.
func paceSync(fd int, start, end int64) error { return nil }
