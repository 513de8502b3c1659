// Moves through a list that the API returns in pages.
import { button, buttons } from "./parts.ts";

export class Pages {
  private cursors: string[] = [];

  constructor(private readonly changed: () => void) {}

  get cursor() {
    return this.cursors.at(-1);
  }

  reset() {
    this.go([]);
  }

  /** next is the cursor of the following page, if there is one. */
  controls(next: string | undefined, back = "Previous", forward = "Next") {
    const { cursors } = this;
    if (!next && cursors.length === 0) return null;
    return buttons(
      cursors.length > 0 && button(back, () => this.go(cursors.slice(0, -1)), { "data-key": "back" }),
      next && button(forward, () => this.go([...cursors, next]), { "data-key": "forward" }),
    );
  }

  private go(cursors: string[]) {
    this.cursors = cursors;
    this.changed();
  }
}
