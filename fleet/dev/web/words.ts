// The form with which a moderator has messages held, to try the review queue.
import { at, notice } from "./page.js";
import { request } from "./visitor.js";

const form = at<HTMLFormElement>("hold");
const input = at<HTMLInputElement>("words");

export async function showHeldWords(isModerator: boolean): Promise<void> {
  if (form.hidden !== isModerator) return;
  form.hidden = !isModerator;
  if (!isModerator) return;

  // If the server cannot be reached, the chat already says so.
  const response = await request("/dev/words").catch(() => undefined);
  const words = response?.ok ? ((await response.json()) as string[]) : [];

  // The moderator may have started to type meanwhile.
  input.value ||= words.join(", ");
}

form.addEventListener("submit", async (event) => {
  event.preventDefault();
  const words = input.value.split(",").flatMap((word) => word.trim() || []);
  const query = new URLSearchParams(words.map((word) => ["word", word]));

  try {
    const response = await request(`/dev/words?${query}`, { method: "POST" });
    if (!response.ok) throw new Error((await response.text()).trim());
    notice(words.length ? "Messages with these words are now held for review." : "Messages are no longer held.");
  } catch (error) {
    notice(`That did not work: ${(error as Error).message}`);
  }
});
