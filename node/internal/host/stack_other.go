//go:build !darwin

package host

import (
	"errors"
	"os"
)

// networkStackID identifies the current boot and the network namespace. It fails without Linux's /proc.
func networkStackID() (string, error) {
	boot, bootErr := os.ReadFile("/proc/sys/kernel/random/boot_id")
	network, networkErr := os.Readlink("/proc/self/ns/net")
	return string(boot) + network, errors.Join(bootErr, networkErr)
}
