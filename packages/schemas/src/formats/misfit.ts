/** Why a value or its bytes do not fit. It is not an Error, whose stack is costly, because a union throws one for each branch that it tries. */
export class Misfit {
  readonly reason: string;
  /** The steps to the place, such as a field or an index, the outermost first. */
  readonly path: string[] = [];

  constructor(reason: string) {
    this.reason = reason;
  }

  /** Adds a step to the front of the path while the stack unwinds. */
  static within(error: unknown, step: string): unknown {
    if (error instanceof Misfit) error.path.unshift(step);
    return error;
  }
}
