// Keeps the colours of names readable on both themes.

type RGB = readonly number[];

/** For users whose profile has no colour. */
const palette = ["#d6336c", "#d9480f", "#b08800", "#2f9e44", "#0c8599", "#1c7ed6", "#5f5fe0", "#ae3ec9"];

/** Of the backgrounds that a line can have in each theme, the one with the least contrast. A video is brighter than a list. */
const backgrounds = { light: "#e4e4ea", dark: "#3a3526", video: "#555555" };

/** What WCAG level AA requires of text. */
const minContrast = 4.5;

export function defaultColor(user: string): string {
  let hash = 0;
  for (let i = 0; i < user.length; i++) hash = (hash * 31 + user.charCodeAt(i)) % 65521;
  return palette[hash % palette.length] as string;
}

/** Darkens or lightens `#rrggbb` only as far as needed. */
export function readable(color: string, theme: keyof typeof backgrounds): string {
  const background = luminance(parse(backgrounds[theme]));
  const limit = theme === "light" ? 0 : 255;
  const original = parse(color);

  let mixed = original;
  for (let share = 0.05; share <= 1 && contrast(luminance(mixed), background) < minContrast; share += 0.05) {
    mixed = original.map((channel) => Math.round(channel + (limit - channel) * share));
  }
  return `#${mixed.map((channel) => channel.toString(16).padStart(2, "0")).join("")}`;
}

function parse(color: string): RGB {
  return [1, 3, 5].map((start) => Number.parseInt(color.slice(start, start + 2), 16) || 0);
}

/** The relative luminance of WCAG 2. */
function luminance(color: RGB): number {
  const linear = color.map((channel) => (channel <= 10 ? channel / 255 / 12.92 : ((channel / 255 + 0.055) / 1.055) ** 2.4));
  const [red = 0, green = 0, blue = 0] = linear;
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
}

function contrast(a: number, b: number): number {
  return (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
}
