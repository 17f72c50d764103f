// The limits of users, clients and addresses.

import { html } from "../lib/view.js";
import { Heading } from "../parts/boxes.js";
import { actionColumn, Opens } from "../parts/dialog.js";
import { List } from "../parts/list.js";
import { rowOf } from "../parts/plan.js";
import { Empty } from "../parts/states.js";
import { limitColumn, QUOTA_COLUMNS, RemoveQuota, SetQuota } from "./quota-dialogs.js";

function actions(row) {
  const what = `${row.quota} of ${[row.user, row.client, row.ip].filter(Boolean).join(", ")}`;
  const item = JSON.stringify(row);
  return [
    { dialog: "set", text: "Edit", label: `Edit ${what}`, item },
    { dialog: "remove", text: "Remove", label: `Remove ${what}`, item },
  ];
}

const COLUMNS = [...QUOTA_COLUMNS, limitColumn("Limit", "limit"), actionColumn(actions)];

const none = () =>
  html`<${Empty} title="No quotas" command="ringlog quota set --user shop produce=10MB"
    >Select Set a quota, or run:<//
  >`;

export function Quotas({ query }) {
  return html`
    <${Heading}
      title="Quotas"
      about="Quotas apply per broker. A default applies to every user, client ID or IP address that has no quota of its own."
      ><${Opens} dialog="set" icon="plus" class="primary">Set a quota<//><//
    >
    <${List} path="quotas" noun="quotas" columns=${COLUMNS} ...${{ query, none }} />
    ${query.dialog === "set" && html`<${SetQuota} row=${rowOf(query.item)} />`}
    ${query.dialog === "remove" && html`<${RemoveQuota} row=${rowOf(query.item)} />`}
  `;
}
