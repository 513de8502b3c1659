// Who is signed in. The token stays in this tab, and ends with it.

const KEY = "barrage-admin-token";
const ROLES = ["viewer", "moderator", "operator", "admin"] as const;

export type Role = (typeof ROLES)[number];

export interface Caller {
  user: string;
  name?: string;
  role: Role;
  expires: string;
}

export const session = {
  me: undefined as Caller | undefined,
  /** Called when the API refuses the token. */
  onExpired() {},

  get token(): string {
    return sessionStorage.getItem(KEY) ?? "";
  },
  set token(token: string) {
    if (token) sessionStorage.setItem(KEY, token);
    else sessionStorage.removeItem(KEY);
  },
};

/** Whether to show the controls of a role. The API checks every request itself. */
export const may = (role: Role) => session.me !== undefined && ROLES.indexOf(session.me.role) >= ROLES.indexOf(role);
