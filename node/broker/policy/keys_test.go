package policy_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/broker/destination"
	"baton/node/broker/policy"
)

// fieldsWithoutKey lists the fields of a policy that only the setting "like" controls.
var fieldsWithoutKey = []string{"RemoveIdleGroups", "DeadLetterTemporary", "DeadLetter.Shared", "DeadLetter.ActiveMQCause"}

// A field without a key would be missing from the reference and from the comparison of the nodes' settings.
func TestEveryFieldHasAKey(t *testing.T) {
	var p policy.Policy
	describe := func() string {
		queueRule := policy.Rule{Match: destination.Destination{Kind: destination.Queue}, Policy: p}
		topicRule := policy.Rule{Match: destination.Destination{Kind: destination.Topic}, Policy: p}
		return queueRule.Describe() + topicRule.Describe()
	}
	visitFields("", reflect.ValueOf(&p).Elem(), func(name string, field reflect.Value) {
		before := describe()
		setNonZero(field)
		hasKey := describe() != before
		assert.Equal(t, !slices.Contains(fieldsWithoutKey, name), hasKey, "whether keys.go has a key for the field %s", name)
	})
}

// visitFields calls visit for each field of a struct and of its nested structs.
func visitFields(prefix string, v reflect.Value, visit func(name string, field reflect.Value)) {
	for field, value := range v.Fields() {
		if value.Kind() == reflect.Struct {
			visitFields(prefix+field.Name+".", value, visit)
		} else {
			visit(prefix+field.Name, value)
		}
	}
}

func setNonZero(field reflect.Value) {
	switch field.Kind() {
	case reflect.Bool:
		field.SetBool(true)
	case reflect.String:
		field.SetString("x")
	default:
		field.Set(reflect.ValueOf(1).Convert(field.Type()))
	}
}

func TestKeysParseTheValuesThatTheyPrint(t *testing.T) {
	want, err := policy.Like("activemq")
	require.NoError(t, err)
	want.Prefetch = 1 // the file cannot set the default, which is 0
	want.JMSPrefetch = 2
	want.Limits.Bytes = 3 << 20
	want.Redelivery.Multiplier = 1.5
	want.Redelivery.RedeliverPoison = true

	for _, k := range policy.Keys() {
		assert.NotEmpty(t, k.Description, k.Name)
		setting := k.Name + ": " + k.Value(want)
		if section, nested, ok := strings.Cut(k.Name, "."); ok {
			setting = fmt.Sprintf("%s: {%s: %s}", section, nested, k.Value(want))
		}
		table, err := parse(t, "destinations: [{match: /queue/a, "+setting+"}]")
		if err != nil { // some keys apply only to topics
			table, err = parse(t, "destinations: [{match: /topic/a, "+setting+"}]")
		}
		require.NoError(t, err, setting)
		assert.Equal(t, k.Value(want), k.Value(table[0].Policy), k.Name)
	}
}

func TestKeysMustBeInTheirSection(t *testing.T) {
	for setting, want := range map[string]string{
		"limits.messages: 1":    `unknown key "limits.messages"`,
		"messages: 1":           `unknown key "messages"`,
		"limits: {prefetch: 1}": `unknown key "prefetch"`,
		"limits: {match: a}":    `unknown key "match"`,
	} {
		_, err := parse(t, "destinations: [{match: /queue/a, "+setting+"}]")
		assert.ErrorContains(t, err, want)
	}
}
