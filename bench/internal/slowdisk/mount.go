//go:build linux

package slowdisk

import (
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// cacheTime is how long the kernel may cache names and attributes. All changes to a mounted disk pass through it.
const cacheTime = time.Hour

// A mount serves the kernel's requests from Mount to Unmount. The kernel has already checked that a name exists, or
// does not, and that it has the right type.
type mount struct {
	fuse.RawFileSystem // returns ENOSYS for the other operations
	*Disk

	// Disk.mu guards these.
	inodes   map[uint64]*inode // those that the kernel refers to, including deleted ones
	lookups  map[uint64]uint64 // the kernel's reference counts
	listings map[uint64][]fuse.DirEntry
}

func newMount(d *Disk) *mount {
	return &mount{
		RawFileSystem: fuse.NewDefaultRawFileSystem(), Disk: d,
		inodes: map[uint64]*inode{fuse.FUSE_ROOT_ID: d.root}, lookups: map[uint64]uint64{}, listings: map[uint64][]fuse.DirEntry{},
	}
}

func (m *mount) inode(id uint64) *inode {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.inodes[id]
}

func (m *mount) referLocked(n *inode, out *fuse.EntryOut) {
	m.inodes[n.id] = n
	m.lookups[n.id]++
	out.NodeId, out.Attr = n.id, n.attributes()
	out.SetEntryTimeout(cacheTime)
	out.SetAttrTimeout(cacheTime)
}

func (m *mount) Lookup(_ <-chan struct{}, in *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.inodes[in.NodeId].children[name]
	if n == nil {
		return fuse.ENOENT
	}
	m.referLocked(n, out)
	return fuse.OK
}

func (m *mount) Forget(id, lookups uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lookups[id] -= lookups
	if m.lookups[id] == 0 {
		delete(m.lookups, id)
		delete(m.inodes, id)
	}
}

func (m *mount) GetAttr(_ <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	out.Attr = m.inode(in.NodeId).attributes()
	out.SetTimeout(cacheTime)
	return fuse.OK
}

func (m *mount) SetAttr(_ <-chan struct{}, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	n := m.inode(in.NodeId)
	if size, ok := in.GetSize(); ok {
		n.truncate(int64(size))
	}
	if modified, ok := in.GetMTime(); ok {
		n.touch(modified)
	}
	out.Attr = n.attributes()
	out.SetTimeout(cacheTime)
	return fuse.OK
}

func (m *mount) add(parent uint64, name string, n *inode, out *fuse.EntryOut) fuse.Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inodes[parent].children[name] = n
	m.inodes[parent].touch(time.Now())
	m.referLocked(n, out)
	return fuse.OK
}

func (m *mount) Mkdir(_ <-chan struct{}, in *fuse.MkdirIn, name string, out *fuse.EntryOut) fuse.Status {
	return m.add(in.NodeId, name, m.newDirectory(), out)
}

func (m *mount) Mknod(_ <-chan struct{}, in *fuse.MknodIn, name string, out *fuse.EntryOut) fuse.Status {
	return m.add(in.NodeId, name, m.newFile(in.Mode), out)
}

func (m *mount) Create(_ <-chan struct{}, in *fuse.CreateIn, name string, out *fuse.CreateOut) fuse.Status {
	return m.add(in.NodeId, name, m.newFile(in.Mode), &out.EntryOut)
}

func (m *mount) Unlink(_ <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	return unlinkLocked(m.inodes[in.NodeId], name)
}

func (m *mount) Rmdir(cancel <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	return m.Unlink(cancel, in, name)
}

func unlinkLocked(parent *inode, name string) fuse.Status {
	n := parent.children[name]
	if n != nil && len(n.children) > 0 {
		return fuse.Status(syscall.ENOTEMPTY)
	}
	delete(parent.children, name)
	parent.touch(time.Now())
	return fuse.OK
}

func (m *mount) Rename(_ <-chan struct{}, in *fuse.RenameIn, oldName, newName string) fuse.Status {
	if in.Flags != 0 {
		return fuse.EINVAL
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	from, to := m.inodes[in.NodeId], m.inodes[in.Newdir]
	status := unlinkLocked(to, newName)
	if status.Ok() {
		to.children[newName] = from.children[oldName]
		delete(from.children, oldName)
		from.touch(time.Now())
	}
	return status
}

func (m *mount) Open(_ <-chan struct{}, _ *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	out.OpenFlags = fuse.FOPEN_KEEP_CACHE
	return fuse.OK
}

// Flush returns ENOSYS, after which the kernel closes files without waiting for this process.
func (m *mount) Flush(<-chan struct{}, *fuse.FlushIn) fuse.Status { return fuse.ENOSYS }

func (m *mount) Read(_ <-chan struct{}, in *fuse.ReadIn, buffer []byte) (fuse.ReadResult, fuse.Status) {
	m.mu.Lock()
	n := m.inodes[in.NodeId]
	m.cached[n.id] = true
	m.mu.Unlock()
	time.Sleep(max(time.Duration(m.latency.Load()), time.Until(time.Unix(0, m.heldUntil.Load()))))
	b, err := n.read(buffer[:in.Size], int64(in.Offset))
	m.bytesRead.Add(int64(len(b)))
	return fuse.ReadResultData(b), fuse.ToStatus(err)
}

func (m *mount) Write(_ <-chan struct{}, in *fuse.WriteIn, b []byte) (uint32, fuse.Status) {
	return uint32(len(b)), fuse.ToStatus(m.inode(in.NodeId).write(b, int64(in.Offset)))
}

func (m *mount) Fsync(<-chan struct{}, *fuse.FsyncIn) fuse.Status {
	time.Sleep(time.Duration(m.latency.Load()))
	return fuse.OK
}

func (m *mount) FsyncDir(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	return m.Fsync(cancel, in)
}

func (m *mount) OpenDir(_ <-chan struct{}, _ *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	out.Fh = m.lastID.Add(1)
	return fuse.OK
}

// ReadDir lists the directory as it was at the first call, so that concurrent changes do not shift the entries.
func (m *mount) ReadDir(_ <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	if in.Offset == 0 {
		m.listings[in.Fh] = nil
		for name, n := range m.inodes[in.NodeId].children {
			m.listings[in.Fh] = append(m.listings[in.Fh], fuse.DirEntry{Name: name, Ino: n.id, Mode: n.mode})
		}
	}
	listing := m.listings[in.Fh]
	for _, entry := range listing[min(in.Offset, uint64(len(listing))):] {
		if !out.AddDirEntry(entry) {
			break
		}
	}
	return fuse.OK
}

func (m *mount) ReleaseDir(in *fuse.ReleaseIn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.listings, in.Fh)
}

// StatFs reports a disk of 64 TiB that is half full.
func (m *mount) StatFs(_ <-chan struct{}, _ *fuse.InHeader, out *fuse.StatfsOut) fuse.Status {
	const blocks = 64 << 40 / pageSize
	*out = fuse.StatfsOut{Blocks: blocks, Bfree: blocks / 2, Bavail: blocks / 2, Files: blocks, Ffree: blocks / 2, Bsize: pageSize, Frsize: pageSize, NameLen: 255}
	return fuse.OK
}
