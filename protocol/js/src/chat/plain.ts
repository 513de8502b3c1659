// A message as plain text, for the places that cannot show its line: over the video, in a quote or a chip, and for a screen reader.
//
// The site's `renderMessage` may have masked the text or removed the name. So both are read from what it has drawn.

export interface Plain {
  /** Empty if the line has none. */
  readonly name: string;
  readonly text: string;
}

/** If the content has no part `text`, all of it is the text, apart from what stands for the author. */
export function readContent(content: Node): Plain {
  const found = { name: "", text: "", rest: "" };

  const read = (node: Node, field: keyof typeof found) => {
    const is = (selector: string) => (node as Element).matches?.(selector);
    if (is("[hidden], style, [part~=avatar], [part~=badge], .long > button")) return;

    if (is("[part~=name]")) field = "name";
    if (is("[part~=text]")) field = "text";
    if (node.nodeName === "#text") found[field] += node.nodeValue;
    if (is("img")) found[field] += (node as HTMLImageElement).alt;

    const isFolded = is("details:not([open])");
    for (const child of node.childNodes) if (!isFolded || child.nodeName === "SUMMARY") read(child, field);
  };
  read(content, "rest");

  return { name: found.name, text: found.text.trim() || found.rest.trim() };
}
