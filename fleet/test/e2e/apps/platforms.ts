// Compiled, not run: the adapter accepts wx and uni as their makers declare them.
// biome-ignore-all lint/correctness/noUndeclaredVariables: the referenced packages declare them
/// <reference types="miniprogram-api-typings" />
/// <reference types="@dcloudio/types" />
import { miniProgramSocket } from "@barrage-im/client/miniprogram";

declare const weChat: WechatMiniprogram.Wx;
declare const uniApp: Uni;
miniProgramSocket(weChat);
miniProgramSocket(uniApp);
