// Hooks give a component, which is a plain function, a memory from one call to the next.
//
// A hook finds its cell by the order of the calls. So a component must call the same hooks each time, in one order.

/** The memory of the component that is running. */
let running = null;
let ids = 0;

/** The cells of one component on the page. `changed` asks view.js to run the component again. */
export class Memory {
  #cells = [];
  #used = 0;

  /** Set by `useFailure`. */
  catchFailure = null;

  constructor(changed) {
    this.changed = changed;
  }

  run(component, attributes) {
    running = this;
    this.#used = 0;
    try {
      return component(attributes);
    } finally {
      running = null;
    }
  }

  nextCell(create) {
    return (this.#cells[this.#used++] ??= create());
  }

  /** Starts the effects whose inputs have changed. */
  startEffects(failed) {
    for (const cell of this.#cells.filter((cell) => cell.start)) {
      const { start } = cell;
      cell.start = null;
      stopEffect(cell, failed);
      attempt(() => (cell.stop = start()), failed);
    }
  }

  stopEffects(failed) {
    for (const cell of this.#cells.splice(0)) stopEffect(cell, failed);
  }
}

function stopEffect(cell, failed) {
  const { stop } = cell;
  cell.stop = null;
  if (typeof stop === "function") attempt(stop, failed);
}

function attempt(action, failed) {
  try {
    action();
  } catch (error) {
    failed(error);
  }
}

/** Returns `[value, set]`. A function as `initial` makes the first value. One given to `set` maps the old value. */
export function useState(initial) {
  const memory = running;
  const cell = memory.nextCell(() => ({ value: typeof initial === "function" ? initial() : initial }));
  cell.set ??= (change) => {
    const old = cell.value;
    cell.value = typeof change === "function" ? change(old) : change;
    if (!Object.is(cell.value, old)) memory.changed();
  };
  return [cell.value, cell.set];
}

/** The result of `compute`, which runs again only when one of `inputs` has changed. */
export function useMemo(compute, inputs) {
  const cell = running.nextCell(() => ({}));
  if (areNew(inputs, cell)) Object.assign(cell, { value: compute(), inputs });
  return cell.value;
}

/**
 * Calls `start` once the page shows the component, and again when one of `inputs` has changed. If it returns a
 * function, that is called before the next start, and before the component's elements leave the page.
 */
export function useEffect(start, inputs) {
  const cell = running.nextCell(() => ({}));
  if (areNew(inputs, cell)) Object.assign(cell, { start, inputs });
}

function areNew(inputs, cell) {
  return !cell.inputs || inputs.some((input, at) => !Object.is(input, cell.inputs[at]));
}

/** An object whose `current` can change without a redraw. As the attribute `ref`, it gets the element. */
export function useRef(initial) {
  return useMemo(() => ({ current: initial }), []);
}

/** An id that no other element has. */
export function useId() {
  return useMemo(() => `id-${++ids}`, []);
}

/** The first error that a component inside this one has thrown, or null. */
export function useFailure() {
  const [failure, setFailure] = useState(null);
  running.catchFailure = (error) => setFailure((first) => first ?? error);
  return failure;
}
