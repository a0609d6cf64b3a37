package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"github.com/gregor-kafka/gregor/internal/support/winfs"
)

// OS is the host's file system. On Windows it lets open files be renamed, replaced and removed, and lets their
// directories be renamed, as on Unix. It retries for about two seconds while another program has a file open.
var OS FS = winfs.New[File](osFS{}, absolute, isBusy)

// OnShortage returns fsys, because Windows has no limit of open files that a broker could reach.
func OnShortage(fsys FS, giveBack func()) FS { return fsys }

// An osFS makes the system calls. It has the rules of Windows, which package winfs hides.
type osFS struct{}

// absolute returns the absolute path of name. It appends an element for filepath.Abs, which on Windows 10 turns a
// path into a device if its last element is a name such as con.x-0.
func absolute(name string) string {
	path, err := filepath.Abs(filepath.Join(name, "x"))
	if err != nil || name == "" {
		return name // the system call reports the error
	}
	return filepath.Dir(path)
}

// literal returns name with the prefix that turns off the length limit of 260 characters and the reserved names.
func literal(name string) string {
	switch path := absolute(name); {
	case !filepath.IsAbs(path), strings.HasPrefix(path, `\\?\`), strings.HasPrefix(path, `\\.\`), strings.HasPrefix(path, `\??\`):
		return path
	case strings.HasPrefix(path, `\\`):
		return `\\?\UNC` + path[1:]
	default:
		return `\\?\` + path
	}
}

// withName restores the caller's spelling of the path in an error of package os.
func withName(err error, name string) error {
	if e, ok := err.(*fs.PathError); ok {
		return &fs.PathError{Op: e.Op, Path: name, Err: e.Err}
	}
	return err
}

// openHandle opens a file or directory. Unlike os.OpenFile, it allows the file to be renamed and removed meanwhile.
func openHandle(name string, access, disposition, flags uint32) (windows.Handle, error) {
	path, err := windows.UTF16PtrFromString(literal(name))
	if err != nil {
		return windows.InvalidHandle, err
	}
	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	return windows.CreateFile(path, access, share, nil, disposition, flags, 0)
}

// openEntry opens a name in order to rename or remove it. It does not follow a symbolic link.
func openEntry(name string) (windows.Handle, error) {
	return openHandle(name, windows.DELETE|windows.SYNCHRONIZE, windows.OPEN_EXISTING,
		windows.FILE_FLAG_BACKUP_SEMANTICS|windows.FILE_FLAG_OPEN_REPARSE_POINT)
}

// OpenFile ignores perm. A new file inherits the access control list of its directory.
func (o osFS) OpenFile(name string, flag int, _ fs.FileMode) (File, error) {
	access, disposition := uint32(windows.GENERIC_READ), uint32(windows.OPEN_EXISTING)
	if flag&(os.O_WRONLY|os.O_RDWR) != 0 {
		access |= windows.GENERIC_WRITE
	}
	if flag&os.O_CREATE != 0 {
		disposition = windows.OPEN_ALWAYS
		if flag&os.O_EXCL != 0 {
			disposition = windows.CREATE_NEW
		}
	}
	flags := uint32(windows.FILE_ATTRIBUTE_NORMAL)
	if flag&os.O_SYNC != 0 {
		flags |= windows.FILE_FLAG_WRITE_THROUGH
	}
	h, err := openHandle(name, access, disposition, flags)
	if err == windows.ERROR_ACCESS_DENIED {
		if info, statErr := o.Stat(name); statErr == nil && info.IsDir() {
			err = syscall.EISDIR
		}
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	f := &osFile{name: name, h: h}
	if flag&os.O_TRUNC != 0 {
		if err := f.Truncate(0); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return f, nil
}

// Remove uses POSIX semantics where the file system has them, so that the name is free at once even if another
// program has the file open.
func (osFS) Remove(name string) error {
	h, err := openEntry(name)
	if err == nil {
		flags := uint32(windows.FILE_DISPOSITION_DELETE | windows.FILE_DISPOSITION_POSIX_SEMANTICS | windows.FILE_DISPOSITION_IGNORE_READONLY_ATTRIBUTE)
		err = windows.SetFileInformationByHandle(h, windows.FileDispositionInfoEx, (*byte)(unsafe.Pointer(&flags)), uint32(unsafe.Sizeof(flags)))
		windows.CloseHandle(h)
		if isUnsupportedCall(err) {
			return withName(os.Remove(literal(name)), name)
		}
	}
	if err != nil {
		return &fs.PathError{Op: "remove", Path: name, Err: err}
	}
	return nil
}

// Rename uses POSIX semantics where the file system has them, so that it can replace an open file.
func (osFS) Rename(oldname, newname string) error {
	h, err := openEntry(oldname)
	if err == nil {
		err = renameHandle(h, literal(newname))
		windows.CloseHandle(h)
		if isUnsupportedCall(err) {
			err = windows.Rename(literal(oldname), literal(newname))
		}
		// The entry could be opened for renaming, so the likely cause is an open target or an open file in the
		// directory. That must not be classified as a disk failure.
		if err == windows.ERROR_ACCESS_DENIED {
			err = windows.ERROR_SHARING_VIOLATION
		}
	}
	if err != nil {
		return &os.LinkError{Op: "rename", Old: oldname, New: newname, Err: err}
	}
	return nil
}

// A renameInfo is FILE_RENAME_INFO. The rest of the name follows it in memory.
type renameInfo struct {
	flags     uint32
	root      windows.Handle
	nameBytes uint32
	name      [1]uint16
}

func renameHandle(h windows.Handle, path string) error {
	name, err := windows.UTF16FromString(path)
	if err != nil {
		return err
	}
	const header = int(unsafe.Sizeof(renameInfo{}))
	size := header + 2*len(name)
	info := &make([]renameInfo, size/header+1)[0]
	info.flags = windows.FILE_RENAME_REPLACE_IF_EXISTS | windows.FILE_RENAME_POSIX_SEMANTICS
	info.nameBytes = uint32(2 * (len(name) - 1)) // without the terminating NUL
	copy(unsafe.Slice(&info.name[0], len(name)), name)
	return windows.SetFileInformationByHandle(h, windows.FileRenameInfoEx, (*byte)(unsafe.Pointer(info)), uint32(size))
}

func (osFS) Mkdir(name string, perm fs.FileMode) error {
	return withName(os.Mkdir(literal(name), perm), name)
}

func (osFS) Stat(name string) (fs.FileInfo, error) {
	info, err := os.Stat(literal(name))
	return info, withName(err, name)
}

func (osFS) SetModTime(name string, t time.Time) error {
	return withName(os.Chtimes(literal(name), t, t), name)
}

func (o osFS) ReadDir(name string) ([]fs.DirEntry, error) {
	path := literal(name)
	list, err := os.ReadDir(path)
	if err != nil {
		if info, statErr := o.Stat(name); statErr == nil && !info.IsDir() {
			return nil, &fs.PathError{Op: "readdir", Path: name, Err: errNotDir} // the error of os matches fs.ErrNotExist
		}
		return nil, withName(err, name)
	}
	for i, e := range list {
		list[i] = dirEntry{e, path}
	}
	return list, nil
}

// A dirEntry reads its size and time from the file, because NTFS does not keep the copies in the directory current
// while the file is open.
type dirEntry struct {
	fs.DirEntry
	dir string
}

func (e dirEntry) Info() (fs.FileInfo, error) { return os.Lstat(filepath.Join(e.dir, e.Name())) }

// SyncDir flushes the directory, which NTFS supports. It succeeds without effect where the file system does not, and
// for a directory that this user may not write to.
func (osFS) SyncDir(name string) error {
	h, err := openHandle(name, windows.FILE_APPEND_DATA, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS)
	if err == windows.ERROR_ACCESS_DENIED {
		return nil
	}
	if err != nil {
		return &fs.PathError{Op: "open", Path: name, Err: err}
	}
	defer windows.CloseHandle(h)
	if err := windows.FlushFileBuffers(h); err != nil && err != windows.ERROR_ACCESS_DENIED && !isUnsupportedCall(err) {
		return &fs.PathError{Op: "sync", Path: name, Err: err}
	}
	return nil
}

func (o osFS) Space(name string) (total, free int64, err error) {
	info, err := o.Stat(name)
	if err != nil {
		return 0, 0, err
	}
	dir := literal(name)
	if !info.IsDir() {
		dir = filepath.Dir(dir)
	}
	path, err := windows.UTF16PtrFromString(strings.TrimSuffix(dir, `\`) + `\`) // a network share needs the separator
	var available, size uint64
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(path, &available, &size, nil)
	}
	if err != nil {
		return 0, 0, &fs.PathError{Op: "statfs", Path: name, Err: err}
	}
	return int64(size), int64(available), nil
}
