package cli

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/node/listener"
)

// endpointList is the value of --endpoints: admin addresses as host:port.
type endpointList []string

func (l *endpointList) String() string { return strings.Join(*l, ",") }
func (l *endpointList) Type() string   { return "host:port,..." }

// Set appends the addresses in a comma-separated list, without duplicates. An address without a port
// gets the default admin port.
func (l *endpointList) Set(s string) error {
	var addresses CommaList
	_ = addresses.Set(s) // CommaList.Set never fails
	if len(addresses) == 0 {
		return errors.New("the list is empty")
	}
	for _, address := range addresses {
		if strings.Contains(address, "/") {
			return fmt.Errorf("%q is not host:port; omit the scheme, and use --ca for TLS", address)
		}
		if !strings.Contains(address, ":") {
			address = net.JoinHostPort(address, strconv.Itoa(listener.Admin.Spec().Port))
		}
		if !isHostPort(address) {
			return fmt.Errorf("%q is not host:port", address)
		}
		if !slices.Contains(*l, address) {
			*l = append(*l, address)
		}
	}
	return nil
}

// isHostPort reports whether address has a host and a port from 1 to 65535.
func isHostPort(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" {
		return false
	}
	number, err := strconv.ParseUint(port, 10, 16)
	return err == nil && number != 0
}

// usesEndpoints reports whether the command has a value for --endpoints.
func usesEndpoints(fs *pflag.FlagSet) bool {
	return fs.Changed("endpoints") && fs.Lookup("endpoints").Value.String() != ""
}

// CombinesEndpoints marks a command that accepts --endpoints together with --zk. It then discovers the
// nodes in ZooKeeper, and --endpoints only lists the addresses that may receive credentials.
const CombinesEndpoints = "baton-combines-endpoints"

// resolveEndpoints rejects --endpoints if another flag on the command line also selects a cluster. If the
// endpoints came from BATON_ENDPOINTS, it clears them instead, unless the default cluster would replace them.
func resolveEndpoints(cmd *cobra.Command) error {
	fs := cmd.Flags()
	if !usesEndpoints(fs) {
		return nil
	}
	_, combines := cmd.Annotations[CombinesEndpoints]
	for _, name := range []string{"zk", "zk-path", "zk-tls", "zk-password-file", "uri", ClusterFlag} {
		if !OnCommandLine(fs, name) {
			continue
		}
		disablesContexts := name == ClusterFlag && cmd.Flag(name).Value.String() == ""
		if disablesContexts {
			continue
		}
		if !OnCommandLine(fs, "endpoints") {
			namesContext := OnCommandLine(fs, ClusterFlag) && cmd.Flag(ClusterFlag).Value.String() != ""
			namesCluster := namesContext || OnCommandLine(fs, "uri") || OnCommandLine(fs, "config") || fs.Changed("zk")
			if !namesCluster {
				return fmt.Errorf("%s and --%s cannot be used together: add --zk, or remove one of them", EnvName("endpoints"), name)
			}
			endpoints := cmd.Flag("endpoints").Value.(*endpointList)
			*endpoints = nil
			return nil
		}
		if name != ClusterFlag && !combines { // --cluster is allowed, because a context also supplies credentials
			return fmt.Errorf("--endpoints and --%s cannot be used together", name)
		}
	}
	return nil
}
