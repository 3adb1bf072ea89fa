/** The signed-in user, at the end of the navigation. */
export function UserMenu() {
  return null;
}
