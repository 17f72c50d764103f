// Shown instead of the console while the broker refuses the session, or does not answer.

import { useForm } from "../lib/data.js";
import { html } from "../lib/view.js";
import { Card, Heading } from "../parts/boxes.js";
import { Field } from "../parts/dialog.js";
import { Failure, Notice } from "../parts/states.js";

export function Login({ error, retry }) {
  const [{ token }, bind] = useForm({ token: "" });
  const needsLogin = error.status === 401;
  const hint = error.body?.passwords
    ? "Leave it empty to log in with a password."
    : "An access token from your identity provider.";
  function submit(event) {
    event.preventDefault();
    retry(token.trim());
  }
  return html`<main class="login">
    <${Card}>
      <form class="stack padded" onSubmit=${submit}>
        <${Heading} title=${needsLogin ? "Log in" : "No connection"} about="The Ringlog console at ${location.host}" />
        ${
          needsLogin
            ? html`<${Notice} icon="lock" role="alert">${error.message}<//>`
            : html`<${Failure} error=${error} />`
        }
        ${
          error.body?.tokens &&
          html`<${Field} label="Token" type="password" autocomplete="off" hint=${hint} ...${bind("token")} />`
        }
        <button class="primary">${needsLogin ? "Log in" : "Try again"}</button>
      </form>
    <//>
  </main>`;
}
