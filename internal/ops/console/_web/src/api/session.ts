// Who uses the console. The token lasts as long as the browser's tab.
import { Store, useStore } from "../store";
import type { Identity } from "./types";

const key = `distgear.token:${location.pathname}`;

export const token = new Store(sessionStorage.getItem(key) ?? "");
export const identity = new Store<Identity | undefined>(undefined);
export const mustSignIn = new Store(false);

export function signIn(accepted: string) {
  sessionStorage.setItem(key, accepted);
  token.set(accepted);
  mustSignIn.set(false);
}

/** Forgets the token, and everything that was read with it. */
export function signOut() {
  for (const name of Object.keys(sessionStorage))
    if (name === key || name.startsWith(`${key} `)) sessionStorage.removeItem(name);
  location.reload();
}

/** Keeps a value through reloads, as long as the token. */
export function remembered<T>(name: string) {
  return {
    read: (): T | null => JSON.parse(sessionStorage.getItem(`${key} ${name}`) ?? "null"),
    write: (value: T) => sessionStorage.setItem(`${key} ${name}`, JSON.stringify(value)),
  };
}

/** Reports whether the user has a right. It only spares the user refusals: the gateway decides. */
export function useRight(right: string): boolean {
  return useStore(identity)?.may.includes(right) ?? true;
}
