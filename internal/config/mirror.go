package config

// MirrorSecretDirsKey lists the directories whose files the client properties of a mirror may name.
const MirrorSecretDirsKey = "gregor.mirror.secrets.dirs"

// MirrorSecretDirs returns the value of MirrorSecretDirsKey.
func (b *Broker) MirrorSecretDirs() []string { return b.List(MirrorSecretDirsKey) }
