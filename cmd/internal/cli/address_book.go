package cli

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"baton/node/adminapi"
	"baton/node/pkg/atomicfile"
	"baton/zkclient/group"
)

// AddressBookName is the name of the [AddressBook] that baton cluster init writes next to each
// configuration file.
const AddressBookName = "nodes.json"

// AddressBook holds the admin addresses of a cluster's nodes, for use while ZooKeeper is
// unreachable. Its addresses count as discovered, so they receive credentials only over TLS or
// loopback.
type AddressBook struct {
	Path      string            `json:"path,omitempty"`       // ZooKeeper path of the cluster; empty if the configuration file sets it
	ClusterID string            `json:"cluster_id,omitempty"` // empty if the cluster had not started yet
	Admin     map[string]string `json:"admin"`                // admin address by node ID
}

// readAddressBook returns the zero value if the file is missing or invalid, or has another
// ZooKeeper path.
func readAddressBook(file, zkPath string) AddressBook {
	text, err := os.ReadFile(file)
	if err != nil {
		return AddressBook{}
	}
	var book AddressBook
	if err := json.Unmarshal(text, &book); err != nil {
		return AddressBook{}
	}
	if book.Path != "" && book.Path != zkPath {
		return AddressBook{}
	}
	return book
}

// Write replaces the file atomically.
func (b AddressBook) Write(file string) error {
	text, err := json.MarshalIndent(b, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(file, append(text, '\n'))
}

// cacheFile returns the path of the cluster's cached address book, or "" if there is no state
// directory or --endpoints names the nodes.
func (t *Target) cacheFile() string {
	dir, err := StateDir()
	if err != nil || t.endpointsOnly() {
		return ""
	}
	hash := fnv.New64a()
	fmt.Fprint(hash, strings.Join(slices.Sorted(slices.Values(t.Servers)), ","), t.Path)
	if len(t.Servers) == 0 {
		fmt.Fprint(hash, t.Endpoints)
	}
	return filepath.Join(dir, "clusters", fmt.Sprintf("%016x.json", hash.Sum64()))
}

// CacheAddresses stores the admin addresses in a ZooKeeper snapshot. A member that is down keeps
// its previous address. Errors are ignored, because commands work without the cache.
func (t *Target) CacheAddresses(snap group.Snapshot) {
	file := t.cacheFile()
	if file == "" || !snap.Connected || snap.Cluster == nil {
		return
	}
	cached := readAddressBook(file, t.Path)
	book := AddressBook{Path: t.Path, ClusterID: snap.Cluster.ClusterID, Admin: map[string]string{}}
	for id, address := range cached.Admin {
		_, isMember := snap.Cluster.Members[id]
		sameCluster := cached.ClusterID == book.ClusterID
		if isMember && sameCluster {
			book.Admin[id] = address
		}
	}
	for _, m := range snap.Members {
		if m.Data.Admin != "" {
			book.Admin[m.Data.Node] = m.Data.Admin
		}
	}
	if !reflect.DeepEqual(book, cached) {
		_ = book.Write(file)
	}
}

// knownAddresses returns the cached addresses, or else those that baton cluster init wrote. With
// --config it adds the address of that node. The book is empty if --endpoints names the nodes.
func (t *Target) knownAddresses() AddressBook {
	if t.endpointsOnly() {
		return AddressBook{}
	}
	book := readAddressBook(t.cacheFile(), t.Path)
	if t.command != nil && !t.config.overridden {
		if dir := settingsDir(t.command.Flags()); len(book.Admin) == 0 && dir != "" {
			book = readAddressBook(filepath.Join(dir, AddressBookName), t.Path)
		}
	}
	book.Path = t.Path
	if book.Admin == nil {
		book.Admin = map[string]string{}
	}
	if !t.config.overridden { // the nodes of the file may belong to another cluster
		maps.Copy(book.Admin, t.config.localNode)
	}
	return book
}

// addresses returns the book's addresses and the given ones, sorted and without duplicates.
func (b AddressBook) addresses(others []string) []string {
	all := slices.AppendSeq(slices.Clone(others), maps.Values(b.Admin))
	sorted := slices.Sorted(slices.Values(all))
	return slices.Compact(sorted)
}

// checkNode returns [ErrWrongNode] if a status does not come from the expected node of this cluster.
// Another cluster may have taken over a cached address. A node with an empty data directory has no
// cluster ID, and matches by its node ID and ZooKeeper path.
func (b AddressBook) checkNode(id string, s adminapi.Status) error {
	sameCluster := s.ZooKeeper.Path == b.Path
	if b.ClusterID != "" && s.ClusterID != "" {
		sameCluster = s.ClusterID == b.ClusterID
	}
	if !sameCluster {
		return fmt.Errorf("%w: the last known address of %s belongs to a different cluster", ErrWrongNode, id)
	}
	if s.Node != id {
		return fmt.Errorf("%w: the last known address of %s belongs to %s", ErrWrongNode, id, s.Node)
	}
	return nil
}
