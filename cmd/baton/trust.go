package main

import (
	"context"
	"crypto/tls"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/node/auth/certs"
)

// trust is whom a command believes to be a node or a broker, and the certificate that it
// shows itself.
type trust struct{ ca, cert string }

func (t *trust) add(c *cobra.Command) {
	c.Flags().StringVar(&t.ca, "ca", "", "certificate of the cluster's CA: nodes are spoken to over TLS, and nobody else is")
	c.Flags().StringVar(&t.cert, "cert", "", "your own certificate; its key is beside it, as tls.key is beside tls.crt")
}

// keys are nil without TLS.
func (t *trust) keys() (*certs.Keys, error) {
	if t.ca == "" && t.cert == "" {
		return nil, nil
	}
	f := certs.Files{CA: t.ca, Cert: t.cert}
	if t.cert != "" {
		f.Key = strings.TrimSuffix(t.cert, filepath.Ext(t.cert)) + ".key"
	}
	k, err := certs.Open(f, "", nil)
	if err != nil {
		return nil, exitError{exitUsage, err}
	}
	return k, nil
}

// http speaks to the admin ports of nodes; nil without TLS.
func (t *trust) http() (*http.Client, error) {
	k, err := t.keys()
	if k == nil || err != nil {
		return nil, err
	}
	if t.ca == "" {
		return nil, usageError("--ca is missing: with --cert alone nobody could be told from a node")
	}
	return certs.HTTP(k.ToNode("")), nil
}

// toNodes is how clients speak to nodes; nil without TLS.
func (t *trust) toNodes() (*tls.Config, error) {
	k, err := t.keys()
	if k == nil || err != nil {
		return nil, err
	}
	return k.ToNode(""), nil
}

// flags are those that another command needs for the same.
func (t *trust) flags() (s string) {
	if t.ca != "" {
		s += " --ca " + t.ca
	}
	if t.cert != "" {
		s += " --cert " + t.cert
	}
	return s
}

// clustersDir holds a folder for each cluster that the commands know by name.
func clustersDir() (string, error) {
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "baton"), err
}

// knownClusters lists their names.
func knownClusters() (names []string) {
	dir, err := clustersDir()
	if err != nil {
		return nil
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*", settingsName))
	for _, f := range files {
		names = append(names, filepath.Base(filepath.Dir(f)))
	}
	return names
}

const clusterFlag = "cluster"

func addClusterFlag(c *cobra.Command) {
	c.Flags().String(clusterFlag, "", "a cluster that baton init has made known to you, in place of --zk and the like; with one alone, and no demo here, it is that")
}

// applyCluster sets the flags that a known cluster has settings for, unless they stood on
// the command line. What the environment says of another cluster does not count.
func applyCluster(ctx context.Context, fs *pflag.FlagSet) error {
	f := fs.Lookup(clusterFlag)
	if f == nil {
		return nil
	}
	elsewhere := false // somebody has said which cluster it is
	for _, name := range []string{"zk", "uri"} {
		if x := fs.Lookup(name); x != nil {
			elsewhere = elsewhere || typed(fs, name) || x.Changed && !f.Changed
		}
	}
	name := f.Value.String()
	switch {
	case typed(fs, clusterFlag):
	case elsewhere:
		return nil
	case name == "":
		all := knownClusters()
		if len(all) == 0 {
			return nil
		}
		if demos, _ := runningDemos(ctx); len(demos) > 0 || len(all) > 1 {
			return usageError("say which cluster: --cluster %s, or where the demo is with --zk", strings.Join(all, ", --cluster "))
		}
		name = all[0]
	}
	dir, err := clustersDir()
	if err != nil {
		return err
	}
	path := filepath.Join(dir, name, settingsName)
	if _, err := os.Stat(path); err != nil || name != filepath.Base(name) {
		return usageError("--cluster %s: there is no %s: baton init makes it, or copy the operator's folder of another machine", name, path)
	}
	given := map[string]bool{}
	fs.Visit(func(f *pflag.Flag) { given[f.Name] = typed(fs, f.Name) })
	return applyFile(fs, &configFile{path: path}, given)
}
