// Uses the installed package. See use.py.
import { Ids, Refused, Unavailable } from 'stint-ids';

declare const process: { argv: string[]; env: Record<string, string> };
declare const console: { log(line: string): void };

async function answer(url: string, file: string): Promise<string> {
  let ids: Ids;
  try {
    const caFile = file === '-' ? undefined : file;
    ids = new Ids(url, process.env.STINT_KEY, 'orders', { timeout: 30_000, patience: 50, caFile });
  } catch (error) {
    return `invalid ${error}`;
  }
  try {
    while (true) {
      try {
        return (await ids.next()).toFixed();
      } catch (error) {
        if (error instanceof Refused) return `refused ${error.status}`;
        if (!(error instanceof Unavailable)) throw error;
        if (error.message.includes(' failed: ')) return `unavailable ${error.message}`;
      }
    }
  } finally {
    ids.close();
  }
}

/** Only tsc looks at this. */
export async function types(): Promise<bigint[]> {
  // @ts-expect-error Without the option, an ID is a number.
  const small: bigint = await new Ids('', '', '').next();
  return [small, await new Ids('', '', '', { bigint: true }).next()];
}

for (let i = 2; i < process.argv.length; i += 2) console.log(await answer(process.argv[i], process.argv[i + 1]));
