package clustercmd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/cmd/internal/setupcmd"
	"baton/node/adminapi"
	"baton/node/pkg/atomicfile"
	"baton/node/pkg/textfile"
	"baton/zkclient"
)

const rotateZKPassword = "baton cluster rotate-zk-password"

// RotateZKPasswordCommand returns the command "cluster rotate-zk-password".
func RotateZKPasswordCommand() *cobra.Command {
	r := passwordRotation{rotation: newRotation("the ZooKeeper password")}
	var finish bool
	c := &cobra.Command{
		Use:   "rotate-zk-password DIR",
		Short: "Replace the ZooKeeper password without downtime",
		Long: `Replace the ZooKeeper password of a running cluster. DIR is the directory that
baton cluster init created. The rotation has three steps, and each step prints
the next one. You can repeat a step. After step 2, step 1 begins a new rotation.

  1.  Without --finish, the command adds a new password to each member's zk.secret. Copy these files to the nodes.
  2.  With --finish, it waits until the nodes have the new password, and removes the old one. Copy the files again.
  3.  With --finish again, it waits until only the new password has access.

Nodes reload the file within 10 seconds, or at once on SIGHUP. The command deletes
zk.secret from the directories of nodes that are not members.`,
		Example: "  " + rotateZKPassword + " prod\n  " + rotateZKPassword + " prod --finish",
		RunE: func(cmd *cobra.Command, args []string) error {
			r.readCommandLine(cmd, args)
			if err := r.load(cmd.Context()); err != nil {
				return err
			}
			if finish {
				return r.finish(cmd)
			}
			return r.start(cmd)
		},
	}
	c.Flags().BoolVar(&finish, "finish", false, "remove the old password, or verify that it has no access")
	r.AddFlags(c)
	return c
}

// passwordRotation is one step of a ZooKeeper password rotation. The password files hold all state.
type passwordRotation struct {
	rotation
	files     []string           // password files of the members
	exposed   bool               // an obsolete file contains the newest password
	obsolete  []string           // password files of other nodes
	passwords zkclient.Passwords // content of the members' files; the longest if a step was interrupted
}

// load reads the membership and the password files. It fails if the directory belongs to another
// cluster, if the members have no password, or if their files conflict.
func (r *passwordRotation) load(ctx context.Context) error {
	entries, err := os.ReadDir(r.dir)
	if err != nil {
		return cli.UsageError("cannot read the cluster directory: %w", err)
	}
	if err := r.discover(ctx); err != nil {
		return err
	}
	leader, _ := r.cluster.Leader()
	certificates, err := setupcmd.OpenCARotation(r.dir)
	if err == nil && leader.Status.Security.TLS { // without certificates, only the passwords identify the cluster
		if err := r.checkIssuer(certificates); err != nil {
			return err
		}
	}

	// Read the file of each member, and keep the longest list of passwords. The files of other nodes are obsolete.
	members := listMembers(r.cluster)
	var contents []zkclient.Passwords
	for _, entry := range entries {
		file := filepath.Join(r.dir, entry.Name(), cli.ZKSecretName)
		isMember := slices.ContainsFunc(members, func(m member) bool { return m.Node == entry.Name() })
		if !isMember {
			_, err := os.Stat(file)
			exists := err == nil
			if exists && cli.IsNodeDir(filepath.Dir(file)) {
				r.obsolete = append(r.obsolete, file)
			}
			continue
		}
		r.files = append(r.files, file)
		passwords, err := readPasswordFile(file)
		if err != nil {
			return err
		}
		contents = append(contents, passwords)
		if len(passwords) > len(r.passwords) {
			r.passwords = passwords
		}
	}

	if err := r.checkPasswords(contents); err != nil {
		return err
	}
	// A node that is not a member may still have a current password.
	r.exposed = slices.ContainsFunc(r.obsolete, func(file string) bool {
		text, _ := textfile.Read(file)
		return strings.Contains(string(text), r.passwords[0])
	})
	return nil
}

// checkPasswords fails if no member has a password, or if the first password of a file is not in
// r.passwords. contents holds the passwords of each file in r.files.
func (r *passwordRotation) checkPasswords(contents []zkclient.Passwords) error {
	if len(r.passwords) == 0 {
		return cli.UsageError("%s contains no %s of a member: specify the directory that baton cluster init created",
			r.dir, cli.ZKSecretName)
	}
	for i, passwords := range contents {
		conflicts := len(passwords) > 0 && !slices.Contains(r.passwords, passwords[0])
		if conflicts {
			return cli.UsageError(
				"%s differs from the files of the other members, and nothing was changed: replace it with the file of a healthy node",
				r.files[i])
		}
	}
	return nil
}

// readPasswordFile returns the ZooKeeper passwords in a file. A missing file counts as an empty file.
func readPasswordFile(file string) (zkclient.Passwords, error) {
	text, err := textfile.Read(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	passwords, err := zkclient.ParsePasswords(string(text))
	if err != nil {
		return nil, cli.UsageError("%s: %w", file, err)
	}
	return passwords, nil
}

// start adds a new password to the files, unless they already have one that only members know.
func (r *passwordRotation) start(cmd *cobra.Command) error {
	for _, m := range listMembers(r.cluster) {
		n, found := r.cluster.Node(m.Node)
		responds := found && n.Err == nil
		if responds && n.Status.ZooKeeper.Auth == nil {
			return fmt.Errorf("%s has no ZooKeeper password: restart all nodes with --zk-password-file first", m.Node)
		}
	}
	leader, _ := r.cluster.Leader()
	inUse := authOf(leader).Users
	isInUse := func(user string) bool { return slices.Contains(inUse, user) }
	if !slices.ContainsFunc(r.passwords.Users(), isInUse) {
		return cli.UsageError(
			"%s does not contain the password that the leader %s uses, and nothing was changed: "+
				"select the right cluster, or copy the leader's password file to each node directory",
			r.dir, leader.Status.Node)
	}
	needsNewPassword := len(r.passwords) == 1 || r.exposed
	if needsNewPassword {
		// A new user name identifies the password in the status and in the ACLs.
		user := "baton-" + strings.ToLower(rand.Text()[:6])
		r.passwords = slices.Insert(r.passwords, 0, user+":"+rand.Text())
	}
	return r.writeFiles(cmd, "started", "Step 1 of 3: the files contain the new and the old password.")
}

// finish removes the old password from the files. If they have only one password, it verifies that
// the rotation is complete.
func (r *passwordRotation) finish(cmd *cobra.Command) error {
	user := r.passwords.Users()[0]
	onlyOnePassword := len(r.passwords) == 1
	neverRotated := onlyOnePassword && !strings.HasPrefix(user, "baton-") // start gives each new user this prefix
	if r.exposed || neverRotated {
		return fmt.Errorf("the files contain no new password that only members have: run %s %s%s first",
			rotateZKPassword, r.dir, r.connectionFlags)
	}
	err := r.await(cmd, func() string { return r.waitingFor(user, onlyOnePassword) })
	if err != nil {
		return err
	}
	if !onlyOnePassword {
		r.passwords = r.passwords[:1]
		return r.writeFiles(cmd, "finishing", "Step 2 of 3: the files contain only the new password. The old password is still valid.")
	}
	unreachable := r.unreachableMembers()
	text := fmt.Sprintf("Step 3 of 3: the rotation is complete. Only the password of the ZooKeeper user %s has access.\n", user)
	if len(unreachable) > 0 {
		text += fmt.Sprintf("Not checked: %s. An unreachable node needs the new %s to rejoin.\n",
			strings.Join(unreachable, ", "), cli.ZKSecretName)
	} else {
		text += "There is nothing left to do.\n"
	}
	result := map[string]any{"state": "complete", "changed": false, "user": user, "unreachable": unreachable}
	return cli.Printf(cmd, result, "%s", text)
}

// waitingFor returns "" if the ACLs and all reachable members list the user's password first. If
// exclusive is true, they must have no other password. Otherwise it describes what is missing.
func (r *passwordRotation) waitingFor(user string, exclusive bool) string {
	hasPassword := func(users []string) bool {
		if exclusive {
			return slices.Equal(users, []string{user})
		}
		return len(users) > 0 && users[0] == user
	}
	outdated := r.membersWhere(func(m member, n cli.Node) bool {
		return m.Reachable && !hasPassword(authOf(n).Users)
	})
	if len(outdated) > 0 {
		return fmt.Sprintf("for %s to load the new %s (copy it from %s)",
			strings.Join(outdated, ", "), cli.ZKSecretName, filepath.Join(r.dir, outdated[0]))
	}

	leader, _ := r.cluster.Leader()
	auth := authOf(leader)
	if hasPassword(auth.ACL) {
		return ""
	}
	if auth.Problem != "" {
		return "for " + leader.Status.Node + ", which " + auth.Problem
	}
	return "for the leader " + leader.Status.Node + " to update the ZooKeeper ACLs"
}

// authOf returns the ZooKeeper authentication status of a node, or the zero value if it has none.
func authOf(n cli.Node) adminapi.ZooKeeperAuth {
	return *cmp.Or(n.Status.ZooKeeper.Auth, new(adminapi.ZooKeeperAuth))
}

func (r *passwordRotation) unreachableMembers() []string {
	return r.membersWhere(func(m member, _ cli.Node) bool { return !m.Reachable })
}

// writeFiles writes r.passwords to the members' files, deletes the obsolete files, and prints the
// next step.
func (r *passwordRotation) writeFiles(cmd *cobra.Command, state, summary string) error {
	content := []byte(strings.Join(r.passwords, "\n") + "\n")
	changed := len(r.obsolete) > 0
	for _, file := range r.files {
		before, _ := textfile.ReadRaw(file) // a missing file counts as changed
		changed = changed || !bytes.Equal(before, content)
		if err := atomicfile.WriteFile(file, content); err != nil {
			return fmt.Errorf("cannot write %s: %w; correct the error and run the command again", file, err)
		}
	}
	text := summary + "\n"
	if !changed {
		text += "The step was already done, and had nothing left to do.\n"
	}
	for _, file := range r.obsolete {
		if err := os.Remove(file); err != nil {
			return fmt.Errorf("cannot delete the old password: %w", err)
		}
		text += fmt.Sprintf("Deleted %s, because that node is not a member.\n", file)
	}
	unreachable := r.unreachableMembers()
	if len(unreachable) > 0 {
		text += fmt.Sprintf("Unreachable: %s. Such a node needs the new file to rejoin.\n", strings.Join(unreachable, ", "))
	}
	result := map[string]any{
		"state":       state,
		"changed":     changed,
		"user":        r.passwords.Users()[0],
		"files":       r.files,
		"deleted":     append([]string{}, r.obsolete...),
		"unreachable": unreachable,
	}
	return cli.Printf(cmd, result, "%s\nCopy each file to its node:\n\n  %s\n\nThen run:\n\n  %s %s --finish%s\n",
		text, strings.Join(r.files, "\n  "), rotateZKPassword, r.dir, r.connectionFlags)
}

// rotationAdvice returns the advice to rotate the password after nodes are removed. It returns "" if
// no node is removed, or if the cluster has no ZooKeeper password.
func rotationAdvice(cluster cli.Cluster, removed []string) string {
	hasPassword := slices.ContainsFunc(cluster.Nodes, func(n cli.Node) bool { return n.Status.ZooKeeper.Auth != nil })
	if len(removed) == 0 || !hasPassword {
		return ""
	}
	return fmt.Sprintf("The ZooKeeper password is still on the disk of %s, and allows changes to the membership.\n"+
		"Rotate the password. DIR is the directory that baton cluster init created:\n\n  %s DIR\n",
		strings.Join(removed, ", "), rotateZKPassword)
}
