package xmlimport

import (
	"cmp"
	"slices"
	"strconv"
)

// convertSimpleAuthentication returns the accounts of a simpleAuthenticationPlugin.
func (c *converter) convertSimpleAuthentication(plugin *node) (accounts []*account) {
	plugin.convert("Becomes the users in %s.", UsersName)
	var defined []*account
	if users := plugin.argument("users", 0); users != nil {
		for _, user := range users.beans() {
			if user.beanType() == "authenticationUser" {
				defined = append(defined, convertAuthenticationUser(user))
			}
		}
	} else {
		defined = convertUserMaps(plugin.property("userPasswords"), plugin.property("userGroups"))
	}
	accounts = keepLastOfEachName(defined)

	anonymous := convertAnonymousAccess(plugin)
	if anonymous != nil {
		accounts = append(accounts, anonymous)
	}
	return accounts
}

// convertAnonymousAccess returns the anonymous account of a simpleAuthenticationPlugin, or nil if it has none.
func convertAnonymousAccess(plugin *node) *account {
	allowed := plugin.property("anonymousAccessAllowed")
	name := plugin.property("anonymousUser")
	group := plugin.property("anonymousGroup")
	if !allowed.boolOr(false) {
		allowed.convert("There is no anonymous user.")
		name.notNeeded("Anonymous access is off.")
		group.notNeeded("Anonymous access is off.")
		return nil
	}
	allowed.convert("Becomes a user with anonymous: true.")
	name.convert("Names the anonymous user, unless the name is invalid or in use.")
	group.convert("Selects the permissions of the anonymous user.")
	a := &account{source: allowed, name: name.textOr("anonymous"), groups: []string{"anonymous"}, anonymous: true}
	if group != nil {
		a.groups = []string{group.textOr("")}
	}
	return a
}

// keepLastOfEachName returns the accounts in order, without those that a later account of the same name
// replaces. It reports the replaced accounts as not needed.
func keepLastOfEachName(defined []*account) (accounts []*account) {
	names := map[string]bool{}
	for _, a := range slices.Backward(defined) {
		if names[a.name] {
			a.clearPropertyStatuses()
			a.source.notNeeded("A later user has the same name.")
			continue
		}
		names[a.name] = true
		accounts = append(accounts, a)
	}
	slices.Reverse(accounts)
	return accounts
}

// convertAuthenticationUser returns the account of an authenticationUser, and sets the status of the bean.
func convertAuthenticationUser(user *node) *account {
	name := user.argument("username", 0)
	password := user.argument("password", 1)
	groups := user.argument("groups", 2)
	a := &account{source: user, name: name.textOr(""), groups: splitGroups(groups.textOr(""))}
	a.password = readPassword(cmp.Or(password, user), password.valueNode())
	user.convert("Becomes a user without an operator role. The password is stored as a hash.")
	name.accept()
	password.accept()
	groups.accept()
	return a
}

// readPassword returns the password in a value node, which may be nil. Spaces are significant. If
// the password cannot be imported, readPassword reports the owner as unsupported and returns "".
func readPassword(owner, value *node) string {
	password := checkPassword(owner, value.rawText())
	if password == "" {
		return ""
	}
	_, isLiteral := value.text() // reports a value that only ActiveMQ can compute
	if !isLiteral {
		return ""
	}
	return password
}

// convertUserMaps returns the accounts that the properties userPasswords and userGroups define.
// Both may be nil.
func convertUserMaps(passwords, groups *node) (accounts []*account) {
	groupsOf := map[string][]string{}
	for _, entry := range mapEntries(groups, "Selects the permissions of the users.") {
		groupsOf[entry.attribute("key").rawText()] = groupPrincipals(entry)
	}
	for _, entry := range mapEntries(passwords, "Becomes users without an operator role. The passwords are stored as hashes.") {
		name := entry.attribute("key").rawText()
		value := cmp.Or(entry.attribute("value"), entry.child(Element, "value").textChild(), entry.textChild())
		accounts = append(accounts, &account{
			source:   entry,
			name:     name,
			password: readPassword(entry, value),
			groups:   groupsOf[name],
		})
	}
	return accounts
}

// mapEntries returns the <entry> and <prop> elements that a property contains or refers to. It
// reports the map as converted.
func mapEntries(property *node, explanation string) (entries []*node) {
	if property == nil {
		return nil
	}
	for _, root := range append(property.beans(), property) {
		for n := range root.all() {
			isEntry := n.name == "entry" || n.name == "prop"
			if isEntry && n.attribute("key") != nil && !slices.Contains(entries, n) {
				entries = append(entries, n)
				root.setStatus(Converted, withDescendants, "%s", explanation)
			}
		}
	}
	return entries
}

// groupPrincipals returns the names of the GroupPrincipal beans that a map entry contains or refers to.
// It reports these beans as converted, or the entry as unsupported if there are none.
func groupPrincipals(entry *node) (groups []string) {
	for n := range entry.all() {
		b := cmp.Or(n.target, n) // follow a reference
		if b.beanType() == "groupPrincipal" {
			groups = append(groups, b.argument("name", 0).textOr(""))
			b.setStatus(Converted, withDescendants, "Selects the permissions of a user.")
		}
	}
	if groups == nil {
		entry.unsupported(
			"The entry contains no GroupPrincipal bean, so the user has no groups. " +
				"Define the user with <authenticationUser>.",
		)
	}
	return groups
}

// argument returns the named property of a bean, or else the constructor argument with that name or
// position. It returns nil if there is neither.
func (n *node) argument(name string, position int) *node {
	if p := n.property(name); p != nil {
		return p
	}
	count := 0
	for _, arg := range n.children {
		if arg.name != "constructor-arg" {
			continue
		}
		// An argument without an index or a name is identified by its position.
		key := cmp.Or(arg.attribute("index").rawText(), arg.attribute("name").rawText(), strconv.Itoa(count))
		count++
		if key == name || key == strconv.Itoa(position) {
			return arg
		}
	}
	return nil
}
