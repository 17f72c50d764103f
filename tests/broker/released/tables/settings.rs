//! docs/reference/settings.md, from the rows with which the broker parses and describes its settings.

use ringlog::metadata::config::setting::Setting;
use ringlog::metadata::config::table::{
    broker_settings, client_metrics_settings, group_settings, link_settings, topic_settings,
};
use ringlog::metadata::config::{Check, ConfigDef, READ_AT_START, is_of_store};

use super::{check, code, code_list, prose, table};

#[test]
fn the_page_of_settings_is_up_to_date() {
    let (of_brokers, idle_of_brokers) = by_effect(broker_settings());
    let (of_topics, idle_of_topics) = by_effect(topic_settings());
    let (of_groups, idle_of_groups) = by_effect(group_settings());
    let (own, of_kafka): (Vec<&Setting>, Vec<&Setting>) = of_brokers
        .into_iter()
        .partition(|it| it.def.name.starts_with("ringlog.") || it.def.name == "fetch.zero.copy");
    let parts = [
        ("own", broker_table(&own)),
        ("brokers", broker_table(&of_kafka)),
        ("topics", override_table(&of_topics)),
        ("groups", override_table(&of_groups)),
        ("client metrics", plain_table(client_metrics_settings())),
        ("links", plain_table(link_settings())),
        ("brokers, no effect", names(&idle_of_brokers)),
        ("topics, no effect", names(&idle_of_topics)),
        ("groups, no effect", names(&idle_of_groups)),
    ];
    check("docs/reference/settings.md", &parts);
}

/// The settings with an effect, and those without. Both are sorted by name.
fn by_effect<'a>(
    settings: impl Iterator<Item = &'a Setting>,
) -> (Vec<&'a Setting>, Vec<&'a Setting>) {
    let mut settings: Vec<&Setting> = settings.collect();
    settings.sort_by_key(|it| it.def.name);
    settings.into_iter().partition(|it| it.has_effect())
}

fn broker_table(settings: &[&Setting]) -> String {
    let head = ["setting", "default", "values", "at run time", "meaning"];
    table(
        head,
        settings.iter().map(|it| row(&it.def, at_run_time(it))),
    )
}

/// The settings of topics or groups, each with the broker setting that gives its default.
fn override_table(settings: &[&Setting]) -> String {
    let head = ["setting", "default", "values", "broker setting", "meaning"];
    let rows = settings.iter().map(|setting| {
        let synonym = setting.synonyms.first().map(|it| code(it.def.name));
        row(&setting.def, &synonym.unwrap_or_default())
    });
    table(head, rows)
}

/// The settings of an entity whose defaults do not come from the broker.
fn plain_table<'a>(settings: impl Iterator<Item = &'a Setting>) -> String {
    let rows = settings.map(|setting| {
        let [name, default, values, _, meaning] = row(&setting.def, "");
        [name, default, values, meaning]
    });
    table(["setting", "default", "values", "meaning"], rows)
}

fn row(def: &ConfigDef, fourth: &str) -> [String; 5] {
    let default = match def.default {
        None => String::new(),
        Some("") => "empty".to_owned(),
        Some(text) => code(text),
    };
    let name = code(def.name);
    [name, default, values(def), fourth.into(), prose(def.doc)]
}

/// Kafka can also change the listeners, their logins and their TLS at run time. Ringlog changes only their stores.
fn at_run_time(setting: &Setting) -> &'static str {
    let def = &setting.def;
    let protects = def.name.starts_with("sasl.") || def.name.starts_with("ssl.");
    if setting.is_run_time_only {
        "only"
    } else if is_of_store(def.name) {
        "per listener"
    } else if def.dynamic
        && !def.ignores_changes()
        && !protects
        && !READ_AT_START.contains(&def.name)
    {
        "yes"
    } else {
        ""
    }
}

fn values(def: &ConfigDef) -> String {
    let kind = def.kind.name().to_lowercase();
    match def.check {
        Check::AtLeast(min) => format!("{kind}, from {min}"),
        Check::Between(min, max) => format!("{min} to {max}"),
        Check::Fraction(min, max) => format!("{min:.1} to {max:.1}"),
        Check::Level(min, max) => format!("{min} to {max}, or -1"),
        Check::OneOf(texts) | Check::OneOfAnyCase(texts) => code_list(texts),
        Check::Distinct { of, .. } if !of.is_empty() => format!("list of {}", code_list(of)),
        Check::Any | Check::Distinct { .. } | Check::NonEmpty | Check::ThrottledReplicas => kind,
    }
}

/// A list with one item for all names that begin with the same word.
fn names(settings: &[&Setting]) -> String {
    let names: Vec<&str> = settings.iter().map(|it| it.def.name).collect();
    let items = names.chunk_by(|a, b| a.split('.').next() == b.split('.').next());
    items.map(|it| format!("- {}\n", code_list(it))).collect()
}
