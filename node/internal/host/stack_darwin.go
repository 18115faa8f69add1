package host

import "syscall"

// networkStackID identifies the current boot, because macOS has no network namespaces.
func networkStackID() (string, error) { return syscall.Sysctl("kern.bootsessionuuid") }
