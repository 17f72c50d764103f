//! Settings as tables.

use ringlog_client::admin::settings::{self, Resource, Setting, SettingChange};
use ringlog_client::{ClientError, Cluster, values};

use super::table::{Cell, Table};

pub(super) fn listed(settings: &[Setting]) -> Table {
    let row = |setting: &Setting| vec![Cell::text(&setting.name), shown(setting)];
    Table {
        columns: &["setting", "value"],
        rows: settings.iter().map(row).collect(),
    }
}

/// Changes settings. Returns their values before and after.
pub(crate) fn alter(
    cluster: &mut Cluster,
    resource: Resource<'_>,
    wanted: &[String],
) -> Result<Table, ClientError> {
    let cell = |setting: &Option<Setting>| setting.as_ref().map_or(Cell::None, shown);
    let row = |it: &SettingChange| vec![Cell::text(&it.name), cell(&it.before), cell(&it.after)];
    Ok(Table {
        columns: &["setting", "before", "after"],
        rows: settings::alter(cluster, resource, wanted)?
            .iter()
            .map(row)
            .collect(),
    })
}

fn shown(setting: &Setting) -> Cell {
    match &setting.value {
        None => Cell::None,
        Some(value) => Cell::text(match value.parse::<i64>() {
            Ok(ms) if setting.name.ends_with(".ms") && ms >= 1000 => {
                format!("{value} ({})", values::duration(ms))
            }
            Ok(bytes) if setting.name.ends_with(".bytes") && bytes >= 1000 => {
                format!("{value} ({})", values::size(bytes.unsigned_abs()))
            }
            _ => value.clone(),
        }),
    }
}
