// Makes and updates elements. Strings always become text, never markup.

export type Child = Node | string | null | undefined | false | Child[];
export type Attributes = Record<string, string | number | boolean | null | undefined | ((event: never) => unknown)>;

function nodes(child: Child): Node[] {
  if (Array.isArray(child)) return child.flatMap(nodes);
  if (!child) return [];
  return [typeof child === "string" ? document.createTextNode(child) : child];
}

function build<E extends Element>(element: E, attributes: Attributes, children: Child[]): E {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") Object.assign(element, { [name]: value });
    else if (value === true) element.setAttribute(name, "");
    else if (value !== false && value !== null && value !== undefined) element.setAttribute(name, String(value));
  }
  element.append(...nodes(children));
  return element;
}

export const el = <K extends keyof HTMLElementTagNameMap>(tag: K, attributes: Attributes = {}, ...children: Child[]) =>
  build(document.createElement(tag), attributes, children);

export const svg = (tag: string, attributes: Attributes = {}, ...children: Child[]) =>
  build(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

export const fill = (parent: Element, ...children: Child[]) => parent.replaceChildren(...nodes(children));

/**
 * Makes the content of parent equal to children, and keeps the elements that are already there. So focus,
 * selection and scrolling survive, and no button is replaced during a click. Items of a list need a data-key.
 */
export function update(parent: HTMLElement, ...children: Child[]) {
  const focused = document.activeElement;
  const inside = focused instanceof HTMLElement && parent.contains(focused);
  patchChildren(parent, nodes(children));
  if (inside && document.activeElement !== focused) {
    (focused.isConnected ? focused : parent.closest("section"))?.focus({ preventScroll: true });
  }
}

const keyOf = (node: Node) => `${node.nodeName} ${node instanceof Element ? (node.getAttribute("data-key") ?? "") : ""}`;

function patchChildren(parent: Node, wanted: Node[]) {
  const unused = new Map<string, ChildNode[]>();
  for (const node of parent.childNodes) unused.set(keyOf(node), [...(unused.get(keyOf(node)) ?? []), node]);

  // Reuse an existing node with the same key, and remove those that are left over.
  const result = wanted.map((next) => {
    const old = unused.get(keyOf(next))?.shift();
    return old ? patch(old, next) : next;
  });
  for (const node of [...unused.values()].flat()) node.remove();

  // Move only the nodes that are out of place, because a move loses the focus.
  for (const [i, node] of result.entries()) {
    if (parent.childNodes[i] !== node) parent.insertBefore(node, parent.childNodes[i] ?? null);
  }
}

function patch(old: Node, next: Node): Node {
  if (old.nodeValue !== next.nodeValue) old.nodeValue = next.nodeValue;
  if (!(old instanceof Element && next instanceof Element)) return old;

  for (const name of old.getAttributeNames()) if (!next.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of next.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  if (old instanceof HTMLElement && next instanceof HTMLElement) old.onclick = next.onclick;

  patchChildren(old, [...next.childNodes]);
  return old;
}
