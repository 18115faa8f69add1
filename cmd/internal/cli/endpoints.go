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

func (l *endpointList) Set(s string) error {
	var addresses CommaList
	_ = addresses.Set(s) // CommaList.Set never fails
	if len(addresses) == 0 {
		return errors.New("the list is empty")
	}
	for _, a := range addresses {
		if strings.Contains(a, "/") {
			return fmt.Errorf("%q is not host:port; omit the scheme, and use --ca for TLS", a)
		}
		if !strings.Contains(a, ":") {
			a = net.JoinHostPort(a, strconv.Itoa(listener.Admin.Spec().Port))
		}
		host, port, err := net.SplitHostPort(a)
		if n, portErr := strconv.ParseUint(port, 10, 16); err != nil || portErr != nil || n == 0 || host == "" {
			return fmt.Errorf("%q is not host:port", a)
		}
		if !slices.Contains(*l, a) {
			*l = append(*l, a)
		}
	}
	return nil
}

// usesEndpoints reports whether the command has a value for --endpoints.
func usesEndpoints(fs *pflag.FlagSet) bool {
	return fs.Changed("endpoints") && fs.Lookup("endpoints").Value.String() != ""
}

// CombinesEndpoints marks a command that accepts --endpoints together with --zk. It then discovers the
// nodes in ZooKeeper, and --endpoints only lists the addresses that may receive credentials.
const CombinesEndpoints = "baton-combines-endpoints"

// checkEndpoints rejects --endpoints if another flag on the command line also selects a cluster.
// Such a flag overrides BATON_ENDPOINTS.
func checkEndpoints(cmd *cobra.Command) error {
	fs := cmd.Flags()
	_, combines := cmd.Annotations[CombinesEndpoints]
	for _, name := range []string{"zk", "zk-path", "zk-tls", "zk-password-file", "uri", ClusterFlag} {
		switch {
		case !usesEndpoints(fs) || !OnCommandLine(fs, name) || name == ClusterFlag && cmd.Flag(name).Value.String() == "":
		case !OnCommandLine(fs, "endpoints"):
			*cmd.Flag("endpoints").Value.(*endpointList) = nil
		case name != ClusterFlag && !combines: // --cluster is allowed, because a context also supplies credentials
			return fmt.Errorf("--endpoints and --%s cannot be used together", name)
		}
	}
	return nil
}
