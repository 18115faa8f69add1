package activemq

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// view is the snapshot of MBeans that all Jolokia requests of one HTTP request share.
type view struct {
	source Source
	query  url.Values
	broker string // brokerName in the loaded MBeans
	all    []*mbean
	byName map[string]*mbean
	left   int // remaining part of workBudget
}

// loadMBeans builds the MBeans for the requested broker name, unless they are already loaded.
func (v *view) loadMBeans(asked objectName) {
	broker := asked.keys[brokerKey]
	if broker == "" || strings.ContainsAny(broker, "*?") || broker == encodeNamePart(v.source.BrokerName) {
		broker = v.source.BrokerName
	}
	if v.byName != nil && v.broker == broker {
		return
	}
	if v.byName != nil {
		v.left -= resultCost * len(v.all)
	}
	v.broker, v.all, v.byName = broker, v.source.buildMBeans(broker), map[string]*mbean{}
	for _, o := range v.all {
		v.byName[o.name.String()] = o
	}
}

// findMBeans returns the MBeans that match a name or pattern. It fails when the work budget is
// exhausted.
func (v *view) findMBeans(n objectName) ([]*mbean, error) {
	v.loadMBeans(n)
	var found []*mbean
	if !n.isPattern() {
		if o := v.byName[n.String()]; o != nil {
			found = append(found, o)
		}
	} else {
		v.left -= len(v.all)
		for _, o := range v.all {
			if n.matchesName(o.name) {
				found = append(found, o)
			}
		}
	}
	if v.left -= resultCost * len(found); v.left < 0 {
		return nil, jolokiaError(http.StatusBadRequest, illegalArgument, "the request is too large; request fewer MBeans or attributes")
	}
	return found, nil
}

// executeRequest returns the result of a Jolokia request. It also normalizes the request's MBean
// name.
func (v *view) executeRequest(q *request) (any, error) {
	switch q.Type {
	case "version":
		return map[string]any{"agent": v.source.Status().Version, "protocol": "7.2", "config": map[string]any{},
			"info": map[string]any{"product": "baton", "vendor": "baton", "version": v.source.Status().Version}}, nil
	case "list":
		return v.listMBeans(q)
	case "read", "search":
	case "":
		return nil, jolokiaError(http.StatusBadRequest, illegalArgument, "No type given")
	case "exec", "write", "notification":
		return nil, jolokiaError(http.StatusForbidden, "java.lang.SecurityException", "%s is not allowed: the Jolokia endpoint is read-only", q.Type)
	default:
		return nil, jolokiaError(http.StatusBadRequest, illegalArgument, "No type with name '%s' exists", q.Type)
	}
	name, err := parseName(q.MBean)
	if err != nil {
		return nil, err
	}
	asked := q.MBean
	q.MBean = name.format(q.options.canonical)
	found, err := v.findMBeans(name)
	if err != nil {
		return nil, err
	}
	if q.Type == "search" {
		names := []string{}
		for _, o := range found {
			names = append(names, o.name.format(q.options.canonical))
		}
		return names, nil
	}
	if !name.isPattern() {
		if len(found) == 0 {
			return nil, jolokiaError(http.StatusNotFound, noInstance, "%s", asked)
		}
		return readAttributes(found[0], q)
	}
	return readAll(found, asked, q)
}

// readAttributes returns one attribute of an MBean, or a map if several are requested.
func readAttributes(o *mbean, q *request) (any, error) {
	all := o.attributes()
	switch want := q.Attribute.(type) {
	case string:
		value, ok := all[want]
		if !ok {
			return nil, jolokiaError(http.StatusNotFound, noAttribute, "No such attribute: %s", want)
		}
		return selectPath(value, q.Path)
	case []string:
		out := map[string]any{}
		for _, name := range want {
			value, ok := all[name]
			switch {
			case !ok && !q.options.ignoreErrors:
				return nil, jolokiaError(http.StatusNotFound, noAttribute, "No such attribute: %s", name)
			case !ok:
				value = fmt.Sprintf("ERROR: No such attribute: %s (class %s)", name, noAttribute)
			}
			out[name] = value
		}
		return selectPath(out, q.Path)
	}
	return selectPath(all, q.Path)
}

// readAll returns the requested attributes, keyed by MBean name. It omits MBeans that have none of
// them.
func readAll(found []*mbean, asked string, q *request) (any, error) {
	want, _ := q.Attribute.([]string)
	if one, ok := q.Attribute.(string); ok {
		want = []string{one}
	}
	out := map[string]any{}
	for _, o := range found {
		all := o.attributes()
		if want != nil {
			some := map[string]any{}
			for _, name := range want {
				if value, ok := all[name]; ok {
					some[name] = value
				}
			}
			if all = some; len(all) == 0 {
				continue
			}
		}
		out[o.name.format(q.options.canonical)] = all
	}
	if len(out) == 0 {
		return nil, jolokiaError(http.StatusNotFound, noInstance, "No MBean with pattern %s found for reading attributes", asked)
	}
	return selectPath(out, q.Path)
}

// selectPath returns the element of value at a Jolokia inner path.
func selectPath(value any, path string) (any, error) {
	selected, ok := selectSteps(value, splitPath(path))
	if !ok {
		return nil, jolokiaError(http.StatusNotFound, illegalArgument, "There is no value at the path %s", path)
	}
	return selected, nil
}

// selectSteps implements selectPath. The step "*" keeps a level, and applies the remaining steps to
// each of its elements. It omits the elements that lack them.
func selectSteps(value any, steps []string) (selected any, ok bool) {
	if len(steps) == 0 {
		return value, true
	}
	step, rest := steps[0], steps[1:]
	switch in := value.(type) {
	case map[string]any:
		if next, ok := in[step]; ok {
			return selectSteps(next, rest)
		}
		if step == "*" {
			out := map[string]any{}
			for key, next := range in {
				if x, ok := selectSteps(next, rest); ok {
					out[key] = x
				}
			}
			return out, len(out) > 0 || len(in) == 0
		}
	case []any:
		if i, err := strconv.Atoi(step); err == nil && i >= 0 && i < len(in) {
			return selectSteps(in[i], rest)
		}
		if step == "*" {
			out := []any{}
			for _, next := range in {
				if x, ok := selectSteps(next, rest); ok {
					out = append(out, x)
				}
			}
			return out, len(out) > 0 || len(in) == 0
		}
	}
	return nil, false
}

// listMBeans returns the metadata of all MBeans, keyed by domain and then by key properties.
func (v *view) listMBeans(q *request) (any, error) {
	found, err := v.findMBeans(objectName{domain: "*", more: true})
	if err != nil {
		return nil, err
	}
	all := map[string]any{}
	for _, o := range found {
		attributes := map[string]any{}
		for name, value := range o.attributes() {
			attributes[name] = map[string]any{"rw": false, "type": javaType(value), "desc": ""}
		}
		of, ok := all[o.name.domain].(map[string]any)
		if !ok {
			of = map[string]any{}
			all[o.name.domain] = of
		}
		of[o.name.keyProperties()] = map[string]any{"attr": attributes, "op": map[string]any{}, "class": o.class, "desc": ""}
	}
	steps := splitPath(q.Path)
	if len(steps) > 1 { // the key properties may have any order
		if name, err := parseName(steps[0] + ":" + steps[1]); err == nil && !name.isPattern() {
			steps[1] = name.keyProperties()
		}
	}
	value, err := selectPath(all, joinPath(steps))
	if err != nil || q.options.maxDepth <= 0 {
		return value, err
	}
	return limitDepth(value, q.options.maxDepth), nil
}

// limitDepth replaces maps that are nested deeper than depth with "1", as Jolokia does.
func limitDepth(value any, depth int) any {
	in, ok := value.(map[string]any)
	if !ok {
		return value
	}
	if depth == 0 {
		return "1"
	}
	out := make(map[string]any, len(in))
	for name, x := range in {
		out[name] = limitDepth(x, depth-1)
	}
	return out
}

func javaType(v any) string {
	switch v.(type) {
	case bool:
		return "boolean"
	case int:
		return "int"
	case int64, uint64:
		return "long"
	case float64:
		return "double"
	case []any:
		return "[Ljavax.management.ObjectName;"
	case map[string]any:
		return "java.util.Map"
	}
	return "java.lang.String"
}
