package hostenv

// hostDescriptors returns a fixed limit. Windows has no setting for it, and allows a process about 16 million handles.
func hostDescriptors() (int, error) { return 1 << 20, nil }
