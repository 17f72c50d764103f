// Calls every method of franz-go's client for schema registries. REGISTRY has the URL of an empty registry.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"runtime"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

var (
	firstUser  = user(`{"name":"id","type":"int"}`)
	secondUser = user(`{"name":"id","type":"int"},{"name":"name","type":"string","default":""}`)
	// It reads the data of secondUser, but not that of firstUser.
	thirdUser = user(`{"name":"id","type":"int"},{"name":"name","type":"string"}`)
)

// A client, and the context for calls without parameters.
type registry struct {
	*sr.Client
	ctx context.Context
}

func registrySession() {
	client := must(sr.NewClient(sr.URLs(os.Getenv("REGISTRY")), sr.HTTPClient(&http.Client{Timeout: patience})))
	r := registry{client, context.Background()}
	for _, step := range []func(){r.empty, r.registration, r.lists, r.compatibility, r.references, r.contracts, r.deletion,
		r.modes, r.validation, r.contexts} {
		step()
	}
	fmt.Println(`{"client":"franz-go","ok":true}`)
}

func (r registry) empty() {
	same(must(r.SupportedTypes(r.ctx)), []sr.SchemaType{sr.TypeAvro, sr.TypeProtobuf, sr.TypeJSON})
	same(must(r.Subjects(r.ctx)), []string{})
	same(code(r.SubjectVersions(r.ctx, "users")), 40401)
	same(code(r.LookupSchema(r.ctx, "users", firstUser)), 40401)
	same(code(r.SchemaByID(r.ctx, 1)), 40403)
	same(code(r.SchemaTextByID(r.ctx, 1)), 40403)
	same(code(r.SchemaByGUID(r.ctx, "00000000-0000-0000-0000-000000000001")), 40403)
	var cluster struct {
		Scope struct{ Clusters map[string]string }
	}
	same(r.Do(r.ctx, "GET", "/v1/metadata/id", nil, &cluster), nil)
	same(len(cluster.Scope.Clusters["kafka-cluster"]), 22)
}

func (r registry) registration() {
	first := must(r.CreateSchema(r.ctx, "users", firstUser))
	same(first, sr.SubjectSchema{Subject: "users", Version: 1, ID: 1, GUID: first.GUID, Schema: firstUser})
	same(must(r.RegisterSchema(r.ctx, "users", secondUser, -1, -1)), 2)
	same(must(r.CreateSchema(r.ctx, "a/b c", firstUser)).ID, 1)
	same(must(r.LookupSchema(r.ctx, "users", firstUser)), first)
	same(must(r.SchemaByID(r.ctx, 2)), secondUser)
	same(must(r.SchemaByGUID(r.ctx, first.GUID)).Schema, firstUser)
	same(must(r.SchemaByVersion(r.ctx, "users", -1)).Schema, secondUser)
	same(must(r.SchemaTextByID(r.ctx, 1)), firstUser.Schema)
	same(must(r.SchemaTextByVersion(r.ctx, "users", 2)), secondUser.Schema)
	same(code(r.SchemaByVersion(r.ctx, "users", 3)), 40402)
	same(code(r.SchemaByVersion(r.ctx, "users", 0)), 42202)
	same(code(r.LookupSchema(r.ctx, "users", thirdUser)), 40403)
	same(code(r.CreateSchema(r.ctx, "users", sr.Schema{Schema: "{"})), 42201)
	same(code(r.CreateSchema(r.ctx, "a\x01b", firstUser)), 42208)
}

func (r registry) lists() {
	same(must(r.Subjects(r.ctx)), []string{"a/b c", "users"})
	same(must(r.Subjects(r.with(sr.SubjectPrefix("a/")))), []string{"a/b c"})
	same(must(r.Subjects(r.with(sr.Offset(1), sr.Limit(1)))), []string{"users"})
	same(must(r.SubjectVersions(r.ctx, "users")), []int{1, 2})
	same(must(r.SubjectsByID(r.ctx, 1)), []string{"a/b c", "users"})
	same(must(r.SchemaVersionsByID(r.ctx, 2)), []sr.SubjectVersion{{Subject: "users", Version: 2}})
	same(places(must(r.SchemaUsagesByID(r.ctx, 2))), "users 2 2")
	same(places(must(r.Schemas(r.ctx, "users"))), "users 1 1, users 2 2")
	same(places(must(r.AllSchemas(r.ctx))), "a/b c 1 1, users 1 1, users 2 2")
	same(places(must(r.AllSchemas(r.with(sr.LatestOnly, sr.SubjectPrefix("users"))))), "users 2 2")
	same(places(must(r.AllSchemas(r.with(sr.Offset(1), sr.Limit(1))))), "users 1 1")
}

func (r registry) compatibility() {
	same(must(r.CheckCompatibility(r.ctx, "users", -1, thirdUser)).Is, true)
	same(must(r.CheckCompatibility(r.ctx, "users", -2, thirdUser)).Is, true)
	verdict := must(r.CheckCompatibility(r.with(sr.Verbose), "users", 1, thirdUser))
	check(!verdict.Is && strings.Contains(strings.Join(verdict.Messages, ""), "name"), "the verdict is %v", verdict)
	same(code(r.CheckCompatibility(r.ctx, "users", 9, thirdUser)), 40402)

	same(code(nil, r.Compatibility(r.ctx, "users")[0].Err), 40408)
	same(r.Compatibility(r.with(sr.DefaultToGlobal), "users")[0].Level, sr.CompatBackward)
	for _, subject := range []string{sr.GlobalSubject, "users"} {
		expected := []sr.CompatibilityResult{{Subject: subject, Level: sr.CompatFullTransitive, Normalize: true}}
		same(r.SetCompatibility(r.ctx, sr.SetCompatibility{Level: sr.CompatFullTransitive, Normalize: true}, subject), expected)
		same(r.Compatibility(r.ctx, subject), expected)
		same(must(r.CheckCompatibility(r.ctx, "users", -2, thirdUser)).Is, false)
		same(code(r.CreateSchema(r.ctx, "users", thirdUser)), 409)
		same(r.ResetCompatibility(r.ctx, subject), expected)
	}
	same(r.Compatibility(r.ctx), []sr.CompatibilityResult{{Level: sr.CompatBackward}})
	same(code(nil, r.Do(r.ctx, "PUT", "/config", map[string]string{"compatibility": "SIDEWAYS"}, nil)), 42203)

	same(r.SetCompatibility(r.ctx, sr.SetCompatibility{Level: sr.CompatBackward, Alias: "users"}, "people")[0].Err, nil)
	same(must(r.SchemaByVersion(r.ctx, "people", -1)).ID, 2)
}

func (r registry) references() {
	source := "syntax = \"proto3\";\n\nmessage Money {\n  int64 cents = 1;\n}\n"
	money := must(r.CreateSchema(r.ctx, "money", sr.Schema{Type: sr.TypeProtobuf, Schema: source}))
	same(must(r.SchemaTextByID(r.ctx, money.ID)), source)
	order := sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; import "money.proto"; message Order { Money total = 1; }`}
	same(code(r.CreateSchema(r.ctx, "orders", order)), 42201)
	order.References = []sr.SchemaReference{{Name: "money.proto", Subject: "money", Version: 1}}
	created := must(r.CreateSchema(r.ctx, "orders", order))
	same(created.References, order.References)
	same(must(r.SchemaReferences(r.ctx, "money", 1)), []sr.SubjectSchema{created})
	same(code(nil, r.DeleteSchema(r.ctx, "money", 1, sr.SoftDelete)), 42206)
	serialized := must(r.SchemaByID(r.with(sr.Format("serialized")), created.ID))
	check(serialized.Schema != created.Schema.Schema, "format=serialized gives the source")
	same(must(r.LookupSchema(r.with(sr.Normalize), "money", money.Schema)).ID, money.ID)
}

func (r registry) contracts() {
	schema := sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"string"}`,
		SchemaMetadata: &sr.SchemaMetadata{Tags: map[string][]string{"a": {"PII"}}, Properties: map[string]string{"owner": "shop"}},
		SchemaRuleSet: &sr.SchemaRuleSet{DomainRules: []sr.SchemaRule{{Name: "short", Kind: sr.SchemaRuleKindCondition,
			Mode: sr.SchemaRuleModeWrite, Type: "CEL", Tags: []string{"PII"}, Expr: "size(message) < 9"}}}}
	same(must(r.CreateSchema(r.ctx, "contracts", schema)).Schema, schema)
}

func (r registry) deletion() {
	for _, schema := range []sr.Schema{firstUser, secondUser, thirdUser} {
		must(r.CreateSchema(r.ctx, "gone", schema))
	}
	same(code(nil, r.DeleteSchema(r.ctx, "gone", 1, sr.HardDelete)), 40407)
	same(r.DeleteSchema(r.ctx, "gone", 1, sr.SoftDelete), nil)
	same(code(nil, r.DeleteSchema(r.ctx, "gone", 1, sr.SoftDelete)), 40406)
	same(must(r.SubjectVersions(r.ctx, "gone")), []int{2, 3})
	same(must(r.SubjectVersions(r.with(sr.DeletedOnly), "gone")), []int{1})
	same(len(must(r.Schemas(r.with(sr.ShowDeleted), "gone"))), 3)
	same(r.DeleteSchema(r.ctx, "gone", 1, sr.HardDelete), nil)
	same(code(r.DeleteSubject(r.ctx, "gone", sr.HardDelete)), 40405)
	same(must(r.DeleteSubject(r.ctx, "gone", sr.SoftDelete)), []int{2, 3})
	same(code(r.DeleteSubject(r.ctx, "gone", sr.SoftDelete)), 40404)
	same(must(r.Subjects(r.with(sr.DeletedOnly))), []string{"gone"})
	same(must(r.DeleteSubject(r.ctx, "gone", sr.HardDelete)), []int{2, 3})
	same(code(r.DeleteSubject(r.ctx, "gone", sr.SoftDelete)), 40401)
}

func (r registry) modes() {
	same(r.Mode(r.ctx), []sr.ModeResult{{Mode: sr.ModeReadWrite}})
	same(code(nil, r.Mode(r.ctx, "moved")[0].Err), 40409)
	same(r.Mode(r.with(sr.DefaultToGlobal), "moved")[0].Mode, sr.ModeReadWrite)
	moved := user(`{"name":"moved","type":"int"}`)
	same(code(r.CreateSchemaWithIDAndVersion(r.ctx, "moved", moved, 500, 7)), 42205)
	importing := []sr.ModeResult{{Subject: "moved", Mode: sr.ModeImport}}
	same(r.SetMode(r.ctx, sr.ModeImport, "moved"), importing)
	same(r.Mode(r.ctx, "moved"), importing)
	same(places([]sr.SubjectSchema{must(r.CreateSchemaWithIDAndVersion(r.ctx, "moved", moved, 500, 7))}), "moved 7 500")
	same(code(r.RegisterSchema(r.ctx, "moved", thirdUser, 500, 8)), 42205)
	same(r.ResetMode(r.ctx, "moved"), importing)
	same(places([]sr.SubjectSchema{must(r.CreateSchema(r.ctx, "moved", user("")))}), "moved 8 501")

	same(code(nil, r.SetMode(r.ctx, sr.ModeImport)[0].Err), 42205)
	same(r.SetMode(r.with(sr.Force), sr.ModeImport), []sr.ModeResult{{Mode: sr.ModeImport}})
	same(r.SetMode(r.ctx, sr.ModeReadOnly), []sr.ModeResult{{Mode: sr.ModeReadOnly}})
	same(code(r.CreateSchema(r.ctx, "frozen", firstUser)), 42205)
	same(r.SetMode(r.ctx, sr.ModeReadWrite), []sr.ModeResult{{Mode: sr.ModeReadWrite}})
	same(code(nil, r.Do(r.ctx, "PUT", "/mode", map[string]string{"mode": "WRITEONLY"}, nil)), 42204)
}

// The broker validates the records of sr.Serde. The producer is idempotent, and goes on after a refusal.
func (r registry) validation() {
	type pet struct{ Age int }
	schema := sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"object","properties":{"Age":{"type":"integer","minimum":0}}}`}
	serde := sr.NewSerde(sr.EncodeFn(json.Marshal), sr.DecodeFn(json.Unmarshal))
	serde.Register(must(r.CreateSchema(r.ctx, "pets-value", schema)).ID, pet{})
	same(r.Do(r.ctx, "PUT", "/config/pets-value", map[string]string{"validation": "STRICT"}, nil), nil)
	client := open()
	defer client.Close()
	must(kadm.NewClient(client).CreateTopic(r.ctx, 1, 1, nil, "pets"))
	produce := func(age int) error {
		return client.ProduceSync(r.ctx, &kgo.Record{Topic: "pets", Value: serde.MustEncode(pet{age})}).FirstErr()
	}
	same(produce(3), nil)
	refusal := produce(-1)
	check(errors.Is(refusal, kerr.InvalidRecord), "a negative age gives %v", refusal)
	same(produce(4), nil)
	for at, record := range read("pets", 0, kgo.NewOffset().AtStart(), 2, nil) {
		same(must(serde.DecodeNew(record.Value)), any(&pet{3 + at}))
	}
}

func (r registry) contexts() {
	eu := sr.InContext(r.ctx, ".eu")
	created := must(r.CreateSchema(eu, "users", secondUser))
	same(places([]sr.SubjectSchema{created}), ":.eu:users 1 1")
	same(must(r.CreateSchema(r.ctx, ":.eu:teams", firstUser)).ID, 2)
	same(must(r.SchemaByID(eu, 1)), secondUser)
	same(must(r.SchemaByID(r.with(sr.Subject(":.eu:users")), 1)), secondUser)
	same(must(r.Subjects(eu)), []string{":.eu:teams", ":.eu:users"})
	same(must(r.SchemaIDsByGUID(r.ctx, created.GUID)), []sr.ContextID{{Context: ".", ID: 2}, {Context: ".eu", ID: 1}})
	same(must(r.Contexts(r.ctx)), []string{".", ".eu"})
	same(must(r.Contexts(r.with(sr.ContextPrefix(".e")))), []string{".eu"})
	same(code(nil, r.DeleteContext(r.ctx, ".eu")), 42211)
	for _, subject := range []string{"users", "teams"} {
		same(must(r.DeleteSubject(eu, subject, sr.SoftDelete)), []int{1})
		same(must(r.DeleteSubject(eu, subject, sr.HardDelete)), []int{1})
	}
	same(r.DeleteContext(r.ctx, ".eu"), nil)
	same(must(r.Contexts(r.ctx)), []string{"."})
}

func (r registry) with(parameters ...sr.Param) context.Context {
	return sr.WithParams(r.ctx, parameters...)
}

func user(fields string) sr.Schema {
	return sr.Schema{Schema: `{"type":"record","name":"User","fields":[` + fields + `]}`}
}

// The subject, version and id of each schema.
func places(schemas []sr.SubjectSchema) string {
	all := []string{}
	for _, schema := range schemas {
		all = append(all, fmt.Sprint(schema.Subject, " ", schema.Version, " ", schema.ID))
	}
	return strings.Join(all, ", ")
}

// The error code of a call that must fail.
func code(answer any, err error) int {
	var refusal *sr.ResponseError
	check(errors.As(err, &refusal), "line %d: %+v, %v instead of a refusal", callersLine(), answer, err)
	check(refusal.StatusCode == refusal.ErrorCode/100 || refusal.StatusCode == refusal.ErrorCode, "line %d: status %d: %s", callersLine(), refusal.StatusCode, refusal.Raw)
	return refusal.ErrorCode
}

func must[T any](answer T, err error) T {
	check(err == nil, "line %d: %v", callersLine(), err)
	return answer
}

func same[T any](actual, expected T) {
	check(reflect.DeepEqual(actual, expected), "line %d: %+v instead of %+v", callersLine(), actual, expected)
}

func callersLine() int {
	_, _, line, _ := runtime.Caller(2)
	return line
}
