import { useState } from "preact/hooks";
import { get, Problem } from "../api/client";
import { signIn, token } from "../api/session";
import { Notice } from "../ui/layout";

const focus = (input: HTMLInputElement | null) => input?.focus();

export function SignInPage() {
  const [error, setError] = useState(token.value && "The gateway no longer accepts your token.");

  async function submit(event: SubmitEvent) {
    event.preventDefault();
    const typed = (new FormData(event.target as HTMLFormElement).get("token") as string).trim();

    try {
      await get("v1/whoami", undefined, typed);
      signIn(typed);
    } catch (thrown) {
      const problem = Problem.from(thrown);
      setError(problem.status === 401 ? "The gateway does not know this token." : problem.message);
    }
  }

  return (
    <main class="signin">
      <form class="card" onSubmit={submit}>
        <img src="console/icon.svg" alt="" width={40} height={40} />
        <h1>Sign in to DistGear</h1>
        <p>Use your own token, or that of the cluster. It is kept until you close this tab.</p>
        {!isSecureContext && (
          <Notice tone="warn" title="This connection is not encrypted">
            Others on the network can read the token. Start the hub with --tls.
          </Notice>
        )}
        <label>
          Token
          <input ref={focus} name="token" type="password" autocomplete="current-password" required />
        </label>
        {error && <Notice tone="bad" title={error} />}
        <button class="primary">Sign in</button>
      </form>
    </main>
  );
}
